// Transactions of protocol 2, whose parameters lack the last field.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { u32, u64 } from '../src/codec.js';
import { operation } from '../src/formats.js';
import { hash, Tag } from '../src/hash.js';
import { asExecuted, readContent } from '../src/transaction.js';

test('the block decides how a transaction is read that is valid in both encodings', async () => {
  const approval = u32.write(5) + u32.write(1) + '00'.repeat(52);
  // Without its first 8 bytes, this transfer is the operation number 8.
  const transfer = operation.write({ kind: 'transfer', to: u64.write(8) + '00'.repeat(24), amount: 1 });
  const transaction = '00'.repeat(80) + u64.write(2) + approval + transfer + '00'.repeat(64);
  const read = await readContent({ id: await hash(Tag.transactionId, transaction), transaction });
  const kinds = [2, 6].map((protocol_version) => asExecuted(read, { protocol_version }).operations[1].kind);
  assert.deepEqual(kinds, ['transfer', 'act_as']);
});
