export * from './client.js';
export { TintypeError } from './error.js';
export { formatAddress, formatPublicKey, parseAddress, parsePublicKey } from './identity.js';
export { Key } from './keys.js';
export { actionOf, callOf } from './meaning.js';
export { programAddress } from './programs.js';
export { verifyAnswer } from './saved-proof.js';
export { Sender } from './sender.js';
