export type Payment = import('./payment.js').Payment;
export type Note = {
    payment: Payment;
    id: string;
    name: string;
    at: number;
    isRefusal: boolean;
};
/** The caller has looked a transaction up and knows its result, so an identical call is a new payment. @type {(client: object, id: string) => void} */
export declare const resultSeen: (client: object, id: string) => void;
/** A clock that was set back must not make an old note recent. @type {(note: Note) => boolean} */
export declare const isRecent: (note: Note) => boolean;
export declare class Notes {
    #private;
    /** @param {object} client */
    constructor(client: object);
    payments(): MapIterator<import("./payment.js").Payment>;
    /** A reference needs no note, because the chain applies it only once. @type {(payment: Payment, isRefusal: boolean) => void} */
    add(payment: import("./payment.js").Payment, isRefusal: boolean): void;
    /** Returns whether there was a note. @type {(payment: Payment) => boolean} */
    delete(payment: import("./payment.js").Payment): boolean;
    /** The note of an identical call: the first recent one, or else the oldest. @type {(payment: Payment) => Note | undefined} */
    find(payment: import("./payment.js").Payment): Note | undefined;
}
