// Words for the records in which the chain keeps references, its unit, and open approvals of one.

import { REFERENCES_SPACE, reservedName, reservedValue } from '../../clients/javascript/src/meaning.js';
import { h } from './element.js';
import { link } from './routes.js';
import { account, value } from './sentences.js';
import { count, counted, short } from './text.js';

/** Null for other records. @type {(space: string, key: string | null, names: Names) => Content} */
export function reservedTitle(space, key, names) {
  const { account: owner, text } = reservedName(space, key);
  if (!owner) return space === REFERENCES_SPACE ? 'the unit' : null;
  return [text ? ['the reference ', value(text), ' of '] : 'the open approval of a unit by ', account(owner, names)];
}

/** Null for other records. @type {(record: Parameters<typeof reservedValue>[0], names: Names) => Content} */
export function reservedContent(record, names) {
  const { reference, units } = reservedValue(record) ?? {};
  if (units) return units.map((one) => `${one.symbol} with ${counted(one.decimals, 'decimal')}, until block ${count(one.last_valid)}`);
  if (!reference) return null;
  return ['applied by ', h('a', { href: link('transaction', reference.id) }, short(reference.id)), `, which paid ${names.amount(reference.paid)}`];
}
