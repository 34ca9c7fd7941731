// Limits the age of the block from which a read of the present may come.
//
// A proof shows that an answer was true in its block, but not that this is the newest block. A node
// chooses its own idle interval, so the limit cannot come from a node.

import { TintypeError } from './error.js';
import { request } from './http.js';
import { asRequest, malformed } from './input.js';

/** @typedef {import('./endpoint.js').Target} Target */
/** @typedef {number | string} Duration milliseconds, `Infinity`, or a text such as `'90s'`, `'5m'`, `'2h'` or `'7d'` */

export const MAX_AGE_MS = 60_000;
/** @type {Record<string, number>} */
const UNIT_MS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 };

/** @type {(given: Duration | null | undefined, otherwise: number) => number} */
export const maxAgeOf = (given, otherwise) =>
  asRequest(() => {
    if (given == null) return otherwise;
    if (typeof given === 'number' && given >= 0) return given;
    const [, count, unit] = (typeof given === 'string' && /^(\d+) ?(ms|[smhd])$/.exec(given.trim())) || [];
    if (!unit) throw malformed('maxAge is not a duration', "give milliseconds, Infinity, or a text such as '90s', '5m' or '2h'");
    return Number(count) * UNIT_MS[unit];
  });

/** A duration in the largest unit that fits twice. @type {(ms: number) => string} */
function shown(ms) {
  const [unit, size] = Object.entries(UNIT_MS).find(([, one]) => ms >= 2 * one) ?? ['ms', 1];
  return `${Math.floor(ms / size)} ${unit === 'm' ? 'min' : unit}`;
}

/**
 * Throws `behind` if a block is too old. A state without a header is that of the genesis.
 * @type {(node: Target, header: { height: number, time: number } | null | undefined, max_ms: number) => Promise<void>}
 */
export async function checkAge(node, header, max_ms) {
  if (max_ms === Infinity) return;
  const { height = 0, time } = header ?? (await request(node, '/v1/genesis'));
  const age_ms = Date.now() - Number(time);
  if (age_ms <= max_ms) return;
  throw new TintypeError(
    'behind',
    `${`${node}` || 'the node'} answers from block ${height}, which is ${shown(age_ms)} old, and \`maxAge\` allows ${shown(max_ms)}`,
    "the node is cut off, the chain is stalled, or this machine's clock is wrong. Ask another node, or read an older state on purpose with `maxAge` or `height`",
    { height, age_ms, max_age_ms: max_ms },
  );
}
