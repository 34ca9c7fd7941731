/** `limit` is what was committed lately. It doubles with each round trip until transactions queue. */
export declare class SendWindow {
    #private;
    limit: number;
    /** @param {number} bytes what one block has committed */
    record(bytes: number): void;
}
