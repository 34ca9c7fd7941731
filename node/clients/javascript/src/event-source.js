// Reads the server-sent events of one connection (https://html.spec.whatwg.org/multipage/server-sent-events.html).

import { onAbort } from './closing.js';
import { TintypeError } from './error.js';
import { ANSWER_BYTES_MAX, open, parseJson } from './http.js';

/** @import { Endpoint, Target } from './endpoint.js' */

export const ANSWER_MAX_MS = 5_000;
/** Nodes send at least a comment every 15 seconds. */
const SILENCE_MAX_MS = 20_000;
/** By default, an idle chain is never quiet for this long. */
const QUIET_MS = 1500;
/** What a connection yields after each `QUIET_MS` without data. */
export const QUIET = Symbol('quiet');

/** Unlike a proxy's error page, such an answer does not get better by asking again. @type {(node: Target, why: unknown) => TintypeError} */
export const unreadable = (node, why) =>
  new TintypeError('bad_answer', `${`${node}` || 'the node'} has sent an unreadable event: ${why}`, 'ask another node', { unreadable: true });

/**
 * Opens a stream, and returns the JSON of its events. They end if the connection ends, breaks off or falls silent. `close` frees it.
 * @type {(node: Endpoint, path: string) => Promise<{ events: AsyncGenerator<any, void>, close: () => void }>}
 */
export async function connect(node, path) {
  const connection = new AbortController();
  const unwatch = onAbort([node.signal], () => connection.abort());
  const close = () => {
    unwatch();
    connection.abort();
  };
  /** Waits for the node, but not for ever. @type {<T>(step: Promise<T>, limit_ms: number) => Promise<T>} */
  const within = (step, limit_ms) => {
    const timer = setTimeout(close, limit_ms);
    return step.finally(() => clearTimeout(timer));
  };
  try {
    const { body } = await within(open(node, path, { signal: connection.signal }), ANSWER_MAX_MS);
    const reader = /** @type {ReadableStream<any>} */ (body).pipeThrough(new TextDecoderStream()).getReader();
    const read = () => within(reader.read(), SILENCE_MAX_MS).then(({ value }) => value, () => undefined);
    return { events: eventsIn(node, read), close };
  } catch (error) {
    close();
    throw error;
  }
}

/** @type {(node: Target, read: () => Promise<string | undefined>) => AsyncGenerator<any, void>} */
async function* eventsIn(node, read) {
  let [unfinished, data] = ['', ''];
  for (;;) {
    const reading = read();
    while (await isQuiet(reading)) yield QUIET;
    const text = await reading;
    if (text === undefined) return;
    // A regular expression would also end a line at U+2028, which any memo may have.
    const lines = text.split('\n');
    lines[0] = unfinished + lines[0];
    unfinished = lines.pop() ?? '';
    for (const line of lines) {
      if (line.startsWith('data:')) data += (data && '\n') + line.slice('data:'.length);
      if (line !== '' && line !== '\r') continue;
      if (data.trim()) yield parsed(node, data);
      data = '';
    }
    if (unfinished.length + data.length > ANSWER_BYTES_MAX) throw unreadable(node, `it has over ${ANSWER_BYTES_MAX} characters`);
  }
}

/** @type {(node: Target, data: string) => any} */
function parsed(node, data) {
  try {
    return parseJson(data);
  } catch {
    throw unreadable(node, 'it is no JSON');
  }
}

/** Whether a step takes longer than `QUIET_MS`. @type {(step: Promise<unknown>) => Promise<boolean>} */
function isQuiet(step) {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, QUIET_MS, true);
    step.finally(() => clearTimeout(timer)).then(() => resolve(false));
  });
}
