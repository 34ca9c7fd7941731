// A settlement service, which types.test.js compiles. Each `@ts-expect-error` is a slip that the types must catch.

import { Client, Key, TintypeError } from 'tintype';
import type { BlockEvent, ChainOperation, CommittedOnce, NodeEvent, Operation, Payment, Position, Statement, Stream, TransactionStatus } from 'tintype';

interface Store {
  position: Position | null;
  book(invoice: string, amount: bigint, position: Position): Promise<void>;
}

export async function payInvoice(client: Client, key: Key, to: string, invoice: string, signal: AbortSignal): Promise<number | null> {
  await using sender = client.sender(key);
  const operations: Operation[] = [{ kind: 'transfer', to, amount: 1250n, memo: 'March' }];
  try {
    const result: CommittedOnce = await sender.send(operations, { reference: invoice, signal });
    return result.height;
  } catch (error) {
    if (error instanceof TintypeError && error.details.status === 'unknown') return null;
    throw error;
  }
}

export async function receive(nodes: string[], trust: string, account: string, store: Store, signal: AbortSignal): Promise<void> {
  await using client = new Client(nodes, { trust, signal });
  await using payments: Stream<Payment> = client.payments(account, store.position, { onPosition: (position) => (store.position = position) });
  for await (const { reference, amount, position, verified } of payments) {
    if (reference !== null && verified) await store.book(reference, amount, position);
  }
  // @ts-expect-error
  client.payments(account, undefined);
  // @ts-expect-error
  client.events({ acount: account });
}

const paidBy = (operation: ChainOperation): bigint => (operation.kind === 'transfer' ? operation.amount : 0n);

export async function volume(client: Client, account: string, after: Position): Promise<bigint> {
  let sum = 0n;
  for await (const event of client.events({ account, after })) {
    for (const { operations } of event.details) for (const operation of operations) sum += paidBy(operation);
    client.events({ after: event.position }).close();
    client.events({ after: event }).close();
  }
  return sum;
}

export function describe(event: BlockEvent | NodeEvent): string {
  // @ts-expect-error
  void event.position;
  switch (event.event) {
    case 'block':
      return `${event.position.length} ${event.sent_transactions.toFixed()}`;
    case 'alarm':
      return event.message;
    case 'lagged':
      return event.missed.toFixed();
    case 'snapshot':
    case 'sync':
      return event.height.toFixed();
  }
}

export async function settle(client: Client, key: Key, id: string): Promise<string> {
  const found: TransactionStatus = await client.transaction(id);
  // @ts-expect-error
  found.height.toFixed();
  if (found.status === 'failed') return found.code.toUpperCase();
  if (found.status !== 'committed') return found.message;
  const { time } = await client.block(found.height);
  const statement: Statement = await client.statement(found.sender, new Date(time));
  const { index } = await client.sender(key).send(found.operations);
  return `${index.toFixed()} ${statement.lines.reduce((sum, { change }) => sum + change, 0n)}`;
}
