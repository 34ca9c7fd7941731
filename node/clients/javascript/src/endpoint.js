// A node's URL with the secrets that only this node and its proxy get. No error or log shows them.

import { TintypeError } from './error.js';
import { malformed, nodeUrl, splitLogin, typeOf } from './input.js';

/** @typedef {string | Endpoint} Target a node to ask. A plain URL gets no secrets */
/** @typedef {string | Record<string, string | null | undefined>} Tokens that of the only node, or one for each URL */

export class Endpoint {
  #headers;
  #lifetime;

  /**
   * @param {string} url
   * @param {Record<string, string>} [headers]
   * @param {import('./closing.js').Lifetime} [lifetime]
   */
  constructor(url, headers = {}, lifetime) {
    this.url = url;
    this.#headers = headers;
    this.#lifetime = lifetime;
  }

  /** Ends the requests to this node. */
  get signal() {
    return this.#lifetime?.signal;
  }

  /** The same node, for requests with another lifetime. @type {(lifetime: import('./closing.js').Lifetime) => Endpoint} */
  during(lifetime) {
    return new Endpoint(this.url, this.#headers, lifetime);
  }

  /** A method, so that no logger prints them. */
  headers() {
    return { ...this.#headers };
  }

  toString() {
    return this.url;
  }
}

/** Whether a node or its proxy has refused the caller. Asking again does not help. @type {(code: string) => boolean} */
export const isDenied = (code) => code === 'unauthorized' || code === 'forbidden';

/** `fetch` would refuse other characters with an error that has the token. @type {(token: unknown) => string} */
function checkToken(token) {
  if (typeof token === 'string' && /^[!-~]+$/.test(token.trim())) return token.trim();
  throw malformed('the token is not a text of visible ASCII characters', 'give what `tintype token add` has printed');
}

/** @type {(nodes: (string | URL)[], token?: Tokens | null) => Endpoint[]} */
export function endpointsOf(nodes, token) {
  const given = nodes.map(splitLogin);
  const tokens = tokensByUrl(given.map(({ url }) => url), token);
  return given.map(({ url, login }) => {
    const own = tokens.get(url);
    if (login === undefined) return new Endpoint(url, own ? { Authorization: `Bearer ${own}` } : {});
    return new Endpoint(url, { Authorization: `Basic ${btoa(login)}`, ...(own && { 'Tintype-Token': own }) });
  });
}

/** Whether requests to a URL leave this host without TLS. A page may name a path of its own server. @type {(url: string) => boolean} */
export function isPlainHttp(url) {
  const base = globalThis.location?.href;
  if (!URL.canParse(url, base)) return false;
  const { protocol, hostname, host } = new URL(url, base);
  return protocol === 'http:' && (!isOnLoopback(url) || takesProxy([hostname, host]));
}

/** @type {(url: string) => boolean} */
export function isOnLoopback(url) {
  const base = globalThis.location?.href;
  return URL.canParse(url, base) && /^(localhost|127(\.\d+){3}|0\.0\.0\.0|\[::1?\])$/.test(new URL(url, base).hostname);
}

/** Once it is told to use proxies, Node.js does so for loopback, too. @type {(names: string[]) => boolean} */
function takesProxy(names) {
  const { env = {}, execArgv = [] } = /** @type {any} */ (globalThis).process ?? {};
  const usesProxies = env.NODE_USE_ENV_PROXY === '1' || `${execArgv} ${env.NODE_OPTIONS}`.includes('--use-env-proxy');
  const exceptions = `${env.no_proxy ?? env.NO_PROXY}`.split(/[\s,]+/);
  return usesProxies && Boolean(env.http_proxy ?? env.HTTP_PROXY) && !exceptions.some((one) => one === '*' || names.includes(one));
}

/** Throws if a token or a password would cross the network in clear. @type {(endpoints: Endpoint[]) => void} */
export function checkPlainHttp(endpoints) {
  const exposed = endpoints.find((one) => Object.keys(one.headers()).length > 0 && isPlainHttp(one.url));
  if (!exposed || /^\s*(1|true)\s*$/i.test(/** @type {any} */ (globalThis).process?.env?.TINTYPE_ALLOW_HTTP)) return;
  const help = 'use https://, or loopback without a proxy (NO_PROXY); if you trust the network, pass allowHttp: true';
  throw new TintypeError('plain_http', `refusing to send a token or a password unencrypted to ${exposed.url || 'the node'}`, help);
}

/** @type {(urls: string[], token?: Tokens | null) => Map<string, string>} */
function tokensByUrl(urls, token) {
  if (token == null) return new Map();
  if (typeOf(token) !== 'an object' || ArrayBuffer.isView(token)) {
    if (new Set(urls).size > 1) throw malformed('each of several nodes needs a token of its own', 'give { [url]: token }');
    return new Map([[urls[0], checkToken(token)]]);
  }
  const tokens = new Map();
  for (const [node, own] of token instanceof Map ? token : Object.entries(token)) {
    const url = nodeUrl(node);
    if (!urls.includes(url)) throw malformed('a token is for a URL that is not among the nodes', 'give { [url]: token }');
    if (own != null) tokens.set(url, checkToken(own));
  }
  return tokens;
}
