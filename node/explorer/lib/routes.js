// The addresses of the pages. Each page has a link of its own after the `#`, such as `#/block/120` or `#/record/notes/hello?at=120`.

/** @typedef {{ page: string, names: Uint8Array[], at: number | undefined }} Route `names` are bytes, because the keys of records are */

const utf8 = new TextEncoder();

/**
 * Encodes a name as a part of an address. Text stays readable, and other bytes become %XX.
 * @type {(name: string | Uint8Array) => string}
 */
function part(name) {
  const bytes = typeof name === 'string' ? utf8.encode(name) : name;
  const encoded = (byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;
  return Array.from(bytes, (byte) => {
    const character = String.fromCharCode(byte);
    return /[\w.~:@ -]/.test(character) && byte < 128 && byte !== 32 ? character : encoded(byte);
  }).join('');
}

/** @type {(part: string) => Uint8Array} */
function nameIn(part) {
  const pieces = part.match(/%[0-9a-f]{2}|[^]/giu) ?? [];
  return Uint8Array.from(pieces.flatMap((piece) => (piece.length === 3 ? [parseInt(piece.slice(1), 16)] : [...utf8.encode(piece)])));
}

/** The id of the chain that all addresses name. @type {string | undefined} */
let chain;

/** All addresses name this chain from now on. So the page also verifies it for whoever gets such an address. @param {string | undefined} id */
export function nameChain(id) {
  chain = id;
}

/** Adds the id of the chain to an address that has none. @type {(address: string) => string} */
export const withChain = (address) => (chain && !chainIn(address) ? `#chain=${chain}${address.slice(1)}` : address);

/** The address of a page. @type {(page: string, ...names: (string | number | Uint8Array)[]) => string} */
export const link = (page, ...names) =>
  withChain(`#/${[page, ...names.map((name) => part(typeof name === 'number' ? `${name}` : name))].join('/')}`);

/** The same page in the state of a height, or of now. @type {(address: string, height?: number) => string} */
export const atHeight = (address, height) => address.replace(/\?.*/, '') + (height === undefined ? '' : `?at=${height}`);

/** @type {(hash: string) => Route} */
export function parse(hash) {
  const [path, query = ''] = hash.replace(/^#?\/?/, '').split('?');
  const [page = '', ...names] = path.split('/').filter((part) => !part.startsWith('chain='));
  const [, at] = /(?:^|&)at=(\d{1,15})(?:&|$)/.exec(query) ?? [];
  return { page, names: names.map(nameIn), at: at === undefined ? undefined : Number(at) };
}

/** A name as text. @type {(name: Uint8Array | undefined) => string} */
export const text = (name) => new TextDecoder().decode(name);

/** The id of the chain that the address names, as in `/#chain=ID` or `/#chain=ID/space/notes`. @type {(hash: string) => string | undefined} */
export const chainIn = (hash) => /^#\/?chain=([0-9a-f]{64})(?:\/|$)/i.exec(hash)?.[1].toLowerCase();

/**
 * Replaces the page at `from` by another one, and waits until it has left. Does nothing if somebody
 * has opened another page in the meantime.
 * @type {(from: string, to: string) => Promise<void>}
 */
export async function redirect(from, to) {
  if (location.hash !== from) return;
  const hasLeft = new Promise((resolve) => addEventListener('hashchange', resolve, { once: true }));
  location.replace(to);
  await hasLeft;
}
