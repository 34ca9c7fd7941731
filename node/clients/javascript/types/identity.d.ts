export type Kind = 'an address' | 'a public key' | 'a secret key';
/**
 * Remembers what a hex text is, for as long as its owner exists.
 * @type {(owner: object, hex: string, kind: Kind) => void}
 */
export declare function remember(owner: object, hex: string, kind: Kind): void;
/** Notes hex that comes from a key or from a text with a checksum. @type {(hex: string) => string} */
export declare function vouchFor(hex: string): string;
/** @type {(hex: string) => boolean} */
export declare const isVouchedFor: (hex: string) => boolean;
/**
 * What a text is, if its prefix or a key of this program says so.
 * @type {(text: string) => Kind | undefined}
 */
export declare function kindOf(text: string): Kind | undefined;
/** The bech32m text of 5-bit values. @type {(prefix: string, values: number[]) => string} */
export declare function bech32m(prefix: string, values: number[]): string;
/**
 * The hex of an address or public key in any form. `what` names it in errors.
 * @type {(prefix: 'tt' | 'ttpub', text: unknown, what: string) => string}
 */
export declare function readIdentity(prefix: "tt" | "ttpub", text: unknown, what: string): string;
/** The hex of an address, which is `tt1...` or hex. @type {(address: string) => string} */
export declare const parseAddress: (address: string) => string;
/** The hex of a public key, which is `ttpub1...` or hex. @type {(publicKey: string) => string} */
export declare const parsePublicKey: (publicKey: string) => string;
/** An address as `tt1...` (bech32m, BIP 350). @type {(address: string) => string} */
export declare const formatAddress: (address: string) => string;
/** A public key as `ttpub1...`. @type {(publicKey: string) => string} */
export declare const formatPublicKey: (publicKey: string) => string;
