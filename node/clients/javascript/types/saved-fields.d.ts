import { TintypeError } from './error.js';
/** @type {(why: string) => TintypeError} */
export declare const unreadable: (why: string) => TintypeError;
/** The error for an answer that may be true. @type {(why: string) => TintypeError} */
export declare const incomplete: (why: string) => TintypeError;
/** @type {(text: string) => any} */
export declare function parseAnswer(text: string): any;
/** Fails if the document contradicts one of the verified fields. @type {(document: any, verified: any) => void} */
export declare function requireFields(document: any, verified: any): void;
/**
 * `neverProven` are names of fields at any depth. The other unproven fields follow them.
 * @type {(document: any, verified: any, neverProven: string[]) => string[]}
 */
export declare function unprovenFields(document: any, verified: any, neverProven: string[]): string[];
/** The parts of a document that `verified` confirms. @type {(saved: any, verified: any) => any} */
export declare function confirmedFields(saved: any, verified: any): any;
/** A field without which the answer cannot be verified. @type {(document: any, name: string) => any} */
export declare function evidenceIn(document: any, name: string): any;
