// Asks every node that answers this page the same question.

import { request } from '../../clients/javascript/src/http.js';
import { withToken } from './page-client.js';

const ANSWER_MAX_MS = 3000;
/** Limits repeated requests of one kind to 25 a second, however many nodes there are. */
export const REQUEST_MS = 40;
/** The errors with which a node says that it does not have something. */
const ABSENT = ['not_found', 'pruned', 'not_followed', 'future_height', 'not_ready'];

/** Null if the node does not have it. @type {(node: { url: string | null }, path: string) => Promise<any>} */
export const askNode = ({ url }, path) =>
  request(withToken(`${url}`), path, undefined, AbortSignal.timeout(ANSWER_MAX_MS)).catch((error) => (ABSENT.includes(error.code) ? null : Promise.reject(error)));

/**
 * The answers by the names of the nodes. A node without an entry has not answered. A view that
 * is loaded again and again gets the same answers for a while, which it keeps in `local`.
 * @type {<T>(context: Context, ask: (node: NetworkNode) => Promise<T>) => Promise<Map<string, T>>}
 */
export async function survey({ network, local }, ask) {
  const asked = network.nodes.filter((node) => node.answers);
  if (Date.now() < local.survey?.until && asked.length === local.survey.count) {
    local.survey.isReused = true;
    return local.survey.answers;
  }
  const answers = new Map();
  await Promise.allSettled(asked.map(async (node) => answers.set(node.name, await ask(node))));
  local.survey = { answers, count: asked.length, until: Date.now() + REQUEST_MS * asked.length };
  return answers;
}
