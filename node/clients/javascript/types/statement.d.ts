export type Heights = import('./history.js').Heights;
export type CheckedNode = import('./entries.js').CheckedNode;
export type Moment = number | bigint | string | Date;
export type StatementLine = import('./movements.js').PlacedMovement & {
    change: bigint;
    balance: bigint | null;
    verified: false;
};
export type Statement = {
    address: string;
    /**
     * the first height of the period
     */
    since: number;
    /**
     * its last height
     */
    until: number;
    /**
     * the balance before `since`. Null if it is neither proven nor can be computed
     */
    opening: bigint | null;
    /**
     * oldest first
     */
    lines: StatementLine[];
    /**
     * the balance after `until`. Null like `opening`
     */
    closing: bigint | null;
    /**
     * whether both balances and all lines are known. False while no block is after the time `until`
     */
    complete: boolean;
    /**
     * whether no later block can add a line: `until` was a height, or a certified block is after it
     */
    closed: boolean;
    /**
     * the heights of which lines may be missing. They can be after the period, if the closing balance had to be
     * computed from them
     */
    missing: Heights[];
    /**
     * what the missing lines add up to, if both balances are known
     */
    unexplained: bigint | null;
    /**
     * `sum` says that the lines add up to the difference of two proven
     * balances
     */
    proven: {
        opening: boolean;
        closing: boolean;
        sum: boolean;
    };
};
export type Wanted = {
    address: string;
    since?: string;
    until?: string;
    genesis?: any;
    start: number;
};
export type Anchor = {
    height: number;
    balance: bigint;
    isProven: boolean;
};
export type Listed = {
    lines: StatementLine[];
    later: bigint;
    missing: Heights[];
};
/** An end of a period, as nodes read it. @type {(what: string, given: any) => string | undefined} */
export declare const momentText: (what: string, given: any) => string | undefined;
/** The first millisecond after a month, a day, a minute or a second. Null for a height. @type {(text?: string) => number | null} */
export declare function endOf(text: string | undefined): number | null;
/**
 * Asks `others` if the first node lacks a part, and returns the statement that lacks the fewest heights. One that ends earlier than the
 * first counts only if it reaches `minHeight`.
 * @type {(first: CheckedNode, others: CheckedNode[], wanted: Wanted, minHeight: number) => Promise<Statement>}
 */
export declare function readStatement(first: import("./entries.js").CheckedNode, others: import("./entries.js").CheckedNode[], wanted: Wanted, minHeight: number): Promise<Statement>;
/** A period that is still running needs its lines only up to the present. @type {(statement: Statement, until?: string) => void} */
export declare function checkComplete({ complete, missing }: Statement, until: string | undefined): void;
