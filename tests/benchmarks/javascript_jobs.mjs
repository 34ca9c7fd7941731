// Usage: CLIENT_MODULE JOB. Runs one job of `jobs.py` through the JavaScript client. Its times exclude the start of Node.js.

import { readFile } from 'node:fs/promises';

const [PROGRAM, SPACE, PAGE_RECORDS] = ['counter', 'generated', 1000];
const { Client, Key } = await import(process.argv[2]);
const { name, url, count, account, height } = JSON.parse(process.argv[3]);

const [begun, before] = [performance.now(), process.cpuUsage()];
const client = new Client([url], { trust: await readFile('genesis.json', 'utf8') });
const newSender = async () => client.sender(await Key.import(await readFile('keys/alice', 'utf8')));

async function repeat(once) {
  let last;
  for (let done = 0; done < count; done++) last = await once();
  return [count, Number(last)];
}

const jobs = {
  balance: () => repeat(async () => (await client.account(account)).balance),
  query: () => repeat(async () => (await client.query(PROGRAM, 'count')).result),

  async history() {
    const { transactions } = await client.history({ account }, { limit: count });
    return [transactions.length, transactions.at(-1).id];
  },

  async follow() {
    let seen = 0;
    for await (const event of client.events({ from: height, details: true })) {
      seen += event.details?.length ?? 0;
      if (seen >= count) return [seen, event.height];
    }
  },

  async payments() {
    let [seen, sum] = [0, 0];
    for await (const payment of client.payments(account, null, { from: height })) {
      sum += Number(payment.amount);
      if (++seen === count) return [seen, sum];
    }
  },

  async statement() {
    const { lines } = await client.statement(account);
    return [lines.length, lines.reduce((sum, line) => sum + Number(line.amount), 0)];
  },

  async space() {
    let [seen, bytes, place] = [0, 0, {}];
    do {
      const page = await client.records(SPACE, { limit: PAGE_RECORDS, ...place });
      seen += page.records.length;
      for (const record of page.records) bytes += record.value_hex.length / 2;
      place = { height: page.height, after: page.next_after };
    } while (place.after);
    return [seen, bytes];
  },

  async range() {
    const { records } = await client.range(SPACE, { limit: count });
    return [records.length, records.at(-1).key_hex];
  },

  async send() {
    const sender = await newSender();
    const sent = await Promise.all(Array.from({ length: count }, () => sender.send({ kind: 'transfer', to: account, amount: 1 })));
    return [new Set(sent.map(({ id }) => id)).size, null];
  },

  async call() {
    const sender = await newSender();
    return repeat(async () => (await sender.call(PROGRAM, 'add')).result);
  },
};

const answer = await jobs[name]();
const { user, system } = process.cpuUsage(before);
console.log(JSON.stringify({ answer, seconds: (performance.now() - begun) / 1e3, cpu_seconds: (user + system) / 1e6 }));
