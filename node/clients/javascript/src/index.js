/// <reference lib="esnext.disposable" preserve="true" />

export { Client } from './client.js';
export { TintypeError } from './error.js';
export { formatAddress, formatPublicKey, parseAddress, parsePublicKey } from './identity.js';
export { Key } from './keys.js';
export { actionOf, callOf } from './meaning.js';
export { programAddress } from './programs.js';
export { verifyAnswer } from './saved-proof.js';
export { Sender } from './sender.js';

/** @typedef {import('./answers.js').Account} Account */
/** @typedef {import('./answers.js').AtHeight} AtHeight */
/** @typedef {import('./answers.js').Block} Block */
/** @typedef {import('./answers.js').ChainOperation} ChainOperation */
/** @typedef {import('./answers.js').ClientOptions} ClientOptions */
/** @typedef {import('./answers.js').CommittedTransaction} CommittedTransaction */
/** @typedef {import('./answers.js').Content} Content */
/** @typedef {import('./answers.js').FailedTransaction} FailedTransaction */
/** @typedef {import('./answers.js').Fresh} Fresh */
/** @typedef {import('./answers.js').OpenTransaction} OpenTransaction */
/** @typedef {import('./answers.js').PageOptions} PageOptions */
/** @typedef {import('./answers.js').Source} Source */
/** @typedef {import('./answers.js').Space} Space */
/** @typedef {import('./answers.js').SpaceRecord} SpaceRecord */
/** @typedef {import('./answers.js').TransactionDetail} TransactionDetail */
/** @typedef {import('./answers.js').TransactionStatus} TransactionStatus */
/** @typedef {import('./age.js').Duration} Duration */
/** @typedef {import('./block-event.js').BlockEvent} BlockEvent */
/** @typedef {import('./block-event.js').DetailedBlockEvent} DetailedBlockEvent */
/** @typedef {import('./block-event.js').NodeEvent} NodeEvent */
/** @typedef {import('./endpoint.js').Tokens} Tokens */
/** @typedef {import('./events.js').EventOptions} EventOptions */
/** @typedef {import('./history.js').Heights} Heights */
/** @typedef {import('./history.js').HistoryPage} HistoryPage */
/** @typedef {import('./incoming.js').Payment} Payment */
/** @typedef {import('./incoming.js').PaymentOptions} PaymentOptions */
/** @typedef {import('./key-range.js').RangeOptions} RangeOptions */
/** @typedef {import('./meaning.js').Action} Action */
/** @typedef {import('./meaning.js').Role} Role */
/** @typedef {import('./movements.js').Movement} Movement */
/** @typedef {import('./movements.js').MovementFacts} MovementFacts */
/** @typedef {import('./once.js').CommittedOnce} CommittedOnce */
/** @typedef {import('./position.js').After} After */
/** @typedef {import('./position.js').Position} Position */
/** @typedef {import('./programs.js').ProgramEvent} ProgramEvent */
/** @typedef {import('./programs.js').Receipt} Receipt */
/** @typedef {import('./references.js').AppliedReference} AppliedReference */
/** @typedef {import('./references.js').Unit} Unit */
/** @typedef {import('./save-proof.js').ProofSubject} ProofSubject */
/** @typedef {import('./saved-proof.js').VerifiedAnswer} VerifiedAnswer */
/** @typedef {import('./sender.js').CallResult} CallResult */
/** @typedef {import('./sender.js').Committed} Committed */
/** @typedef {import('./sender.js').PlainSendOptions} PlainSendOptions */
/** @typedef {import('./sender.js').SendOptions} SendOptions */
/** @typedef {import('./statement.js').Moment} Moment */
/** @typedef {import('./statement.js').Statement} Statement */
/** @typedef {import('./statement.js').StatementLine} StatementLine */
/** @typedef {import('./formats.js').GivenOperation} Operation what `send` takes */
/**
 * @template T
 * @typedef {import('./closing.js').Stream<T>} Stream
 */
