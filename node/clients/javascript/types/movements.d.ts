export type Target = import('./endpoint.js').Target;
export type Movement = {
    kind: string;
    from: string | null;
    to: string | null;
    amount: bigint;
    verified?: false;
};
export type MovementFacts = {
    movements: Movement[] | null;
    fee: number | bigint | null;
};
export type PlacedMovement = Movement & {
    id: string;
    height: number;
    index: number;
    time: number;
    memo?: string;
    reference?: string;
};
export type MovementsPage = {
    movements: PlacedMovement[];
    next: string | null;
    since: number;
    until: number;
    missing: import('./history.js').Heights[];
};
/** @typedef {import('./endpoint.js').Target} Target */
/**
 * `kind` is `transfer`, `fee`, `deposit`, `refund` or `payout`, and later nodes may add kinds. `from` is null for a refund, and `to` for a
 * deposit, which its entry keeps.
 * @typedef {{ kind: string, from: string | null, to: string | null, amount: bigint, verified?: false }} Movement
 */
/**
 * Each change of a balance in order, and what the sender paid for bytes and fuel. Both are the word of the node, also where `verified` is
 * true. They are null if it does not know them. As in a receipt, the fee is a bigint only if it is too large for a number.
 * @typedef {{ movements: Movement[] | null, fee: number | bigint | null }} MovementFacts
 */
/** @typedef {Movement & { id: string, height: number, index: number, time: number, memo?: string, reference?: string }} PlacedMovement a movement, and its transaction */
/**
 * The movements of an account from the height `since` to `until`, newest first. Of the heights in `missing`, it has at most the transfers.
 * @typedef {{ movements: PlacedMovement[], next: string | null, since: number, until: number, missing: import('./history.js').Heights[] }}
 *   MovementsPage
 */
/** @type {(number: unknown) => boolean} */
export declare const isAmount: (number: unknown) => boolean;
/** @type {(text: unknown) => boolean} */
export declare const isHash: (text: unknown) => boolean;
/** @type {(number: any) => boolean} */
export declare const isCount: (number: any) => boolean;
/** Gives a node's description of a transaction both fields, with exact amounts. @type {(one: any) => any} */
export declare const withMovements: (one: any) => any;
/** What a movement adds to the balance of an account. @type {(movement: Movement, address: string) => bigint} */
export declare const changeOf: (movement: Movement, address: string) => bigint;
/**
 * @type {(node: Target, address: string, wanted: { since?: number | string, until?: number | string, before?: string },
 *   signal?: AbortSignal) => Promise<MovementsPage>}
 */
export declare function readMovements(node: import("./endpoint.js").Target, address: string, wanted: {
    since?: number | string;
    until?: number | string;
    before?: string;
}, signal: AbortSignal | undefined): Promise<MovementsPage>;
