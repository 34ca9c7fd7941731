export type Trust = import('./trust-path.js').Trust;
export type Checked = {
    about: string;
    height: number;
    state_root: string;
    header?: import('./light.js').Header;
    trust_path?: import('./trust-path.js').TrustPath | null;
    proven: any;
    evidence: any;
    neverProven: string[];
};
export type Check = (trust: Trust, document: any, path: any) => Promise<Checked>;
export type VerifiedAnswer = {
    about: string;
    height: number;
    state_root: string;
    block_hash: string | null;
    time: number | null;
    verified: true;
    proven: any;
    not_proven: string[];
    assumption: string | null;
};
/**
 * Verifies a saved proof without any node. The error is `verification_failed` if the answer is false,
 * `unverified` if its proof is incomplete or needs another genesis, and `bad_answer` if the text is no saved proof.
 * Read the facts from `proven`, and check that they are about what you asked.
 * @param {string} text the file that `saveProof` or `tintype query --proof --json` wrote
 * @param {string} trust the text of the genesis file, or the answer's own block as `HEIGHT:HASH`
 * @returns {Promise<VerifiedAnswer>}
 */
export declare function verifyAnswer(text: string, trust: string): Promise<VerifiedAnswer>;
/** @type {(genesis: any) => Promise<Trust>} */
export declare const trustOf: (genesis: any) => Promise<Trust>;
/** `fields` has all that was verified, in the form of a file. @type {(document: any, trust: Trust) => Promise<{ answer: VerifiedAnswer, fields: any }>} */
export declare function verifyDocument(document: any, trust: import("./trust-path.js").Trust): Promise<{
    answer: VerifiedAnswer;
    fields: any;
}>;
