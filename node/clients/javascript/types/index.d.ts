/// <reference lib="esnext.disposable" preserve="true" />
export { Client } from './client.js';
export { TintypeError } from './error.js';
export { formatAddress, formatPublicKey, parseAddress, parsePublicKey } from './identity.js';
export { Key } from './keys.js';
export { actionOf, callOf } from './meaning.js';
export { programAddress } from './programs.js';
export { verifyAnswer } from './saved-proof.js';
export { Sender } from './sender.js';
export type Account = import('./answers.js').Account;
export type AtHeight = import('./answers.js').AtHeight;
export type Block = import('./answers.js').Block;
export type ChainOperation = import('./answers.js').ChainOperation;
export type ClientOptions = import('./answers.js').ClientOptions;
export type CommittedTransaction = import('./answers.js').CommittedTransaction;
export type Content = import('./answers.js').Content;
export type FailedTransaction = import('./answers.js').FailedTransaction;
export type Fresh = import('./answers.js').Fresh;
export type OpenTransaction = import('./answers.js').OpenTransaction;
export type PageOptions = import('./answers.js').PageOptions;
export type Source = import('./answers.js').Source;
export type Space = import('./answers.js').Space;
export type SpaceRecord = import('./answers.js').SpaceRecord;
export type TransactionDetail = import('./answers.js').TransactionDetail;
export type TransactionStatus = import('./answers.js').TransactionStatus;
export type Duration = import('./age.js').Duration;
export type BlockEvent = import('./block-event.js').BlockEvent;
export type DetailedBlockEvent = import('./block-event.js').DetailedBlockEvent;
export type NodeEvent = import('./block-event.js').NodeEvent;
export type Tokens = import('./endpoint.js').Tokens;
export type EventOptions = import('./events.js').EventOptions;
export type Heights = import('./history.js').Heights;
export type HistoryPage = import('./history.js').HistoryPage;
export type Payment = import('./incoming.js').Payment;
export type PaymentOptions = import('./incoming.js').PaymentOptions;
export type RangeOptions = import('./key-range.js').RangeOptions;
export type Action = import('./meaning.js').Action;
export type Role = import('./meaning.js').Role;
export type Movement = import('./movements.js').Movement;
export type MovementFacts = import('./movements.js').MovementFacts;
export type CommittedOnce = import('./once.js').CommittedOnce;
export type After = import('./position.js').After;
export type Position = import('./position.js').Position;
export type ProgramEvent = import('./programs.js').ProgramEvent;
export type Receipt = import('./programs.js').Receipt;
export type AppliedReference = import('./references.js').AppliedReference;
export type Unit = import('./references.js').Unit;
export type ProofSubject = import('./save-proof.js').ProofSubject;
export type VerifiedAnswer = import('./saved-proof.js').VerifiedAnswer;
export type CallResult = import('./sender.js').CallResult;
export type Committed = import('./sender.js').Committed;
export type PlainSendOptions = import('./sender.js').PlainSendOptions;
export type SendOptions = import('./sender.js').SendOptions;
export type Moment = import('./statement.js').Moment;
export type Statement = import('./statement.js').Statement;
export type StatementLine = import('./statement.js').StatementLine;
export type Operation = import('./formats.js').GivenOperation;
export type Stream<T> = import('./closing.js').Stream<T>;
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
