// Numbers, times and foreign text for people.

/** Characters that one cannot see, or that change the order of others. */
const INVISIBLE = /[\p{C}\u2028\u2029\u3164\u115f\u1160\uffa0]/u;
/** @type {(scripts: string) => string} */
const lettersOf = (scripts) => `[${scripts.replace(/\w+/g, '\\p{scx=$&}').replaceAll(' ', '')}]`;
/** The places at which ordinary text has such characters. */
const ORDINARY = [
  /[\n\t]|\r(?=\n)/u.source,
  // Emojis that are joined, and the flags of England, Scotland and Wales.
  /(?<=[\p{Extended_Pictographic}\ufe0f\u{1f3fb}-\u{1f3ff}])\u200d(?=\p{Extended_Pictographic})/u.source,
  /(?<=\u{1f3f4})\u{e0067}\u{e0062}[\u{e0061}-\u{e007a}]{3}\u{e007f}/u.source,
  // Joiners, such as the half-space of Persian, are part of the spelling in these scripts.
  `(?<=${lettersOf('Arab Syrc Deva Beng Guru Gujr Orya Taml Telu Knda Mlym Sinh')})[\u200c\u200d]`,
  `(?<=\\p{L})\u200c(?=${lettersOf('Arab')})`,
  // A mark of direction that only confirms that of the letter before it.
  `(?<=${lettersOf('Arab Hebr')})\u200f`,
  // These scripts mark the end of a word with a space that has no width.
  `(?<=${lettersOf('Thai Laoo Khmr Mymr')})\u200b`,
];
const HIDDEN = new RegExp(`(${ORDINARY.join('|')})|${INVISIBLE.source}`, 'gu');

/** Replaces characters that one cannot see by their code, such as ⟨202E⟩. @type {(text: string) => string} */
export const visible = (text) =>
  INVISIBLE.test(text)
    ? text.replace(HIDDEN, (character, ordinary) => ordinary ?? `⟨${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}⟩`)
    : text;

/** The reverse of `visible`. @type {(text: string) => string} */
export const unescaped = (text) => text.replace(/⟨([0-9A-F]{4,5})⟩/g, (_, code) => String.fromCodePoint(parseInt(code, 16)));

/** A number with commas: 12,408. @type {(number: number | bigint) => string} */
export const count = (number) => number.toLocaleString('en-US', { maximumFractionDigits: 0 });

/** A number with few digits: 0.4, 12, 1,240. @type {(number: number) => string} */
export const rough = (number) => (number > 0 && number < 9.95 ? `${Number(number.toFixed(1))}` : count(Math.round(number)));

/** "1 block", "12 blocks". @type {(number: number, what: string) => string} */
export const counted = (number, what) => `${count(number)} ${what}${number === 1 ? '' : 's'}`;

/** A message of a node as a sentence. @type {(message: string) => string} */
export const asSentence = (message) =>
  message ? `${message[0].toUpperCase()}${message.slice(1)}${/[.?!]$/.test(message) ? '' : '.'}` : '';

/**
 * The first digits of a hash, or the first characters after the prefix of an address or key.
 * @type {(hash: string) => string}
 */
export const short = (hash) => /^(tt(pub)?1)?.{0,8}/.exec(hash)?.[0] ?? '';

/** A longer text ends with three dots. @type {(text: string, length: number) => string} */
export const shortened = (text, length) => (text.length > length ? `${text.slice(0, length).replace(/[\ud800-\udbff]$/, '').trimEnd()}…` : text);

/** "a", "a and b", "a, b and c". @type {<T>(items: T[], word?: string) => (T | string)[]} */
export const listed = (items, word = 'and') =>
  items.flatMap((item, index) => (index === 0 ? [item] : [index === items.length - 1 ? ` ${word} ` : ', ', item]));

/** The first items, and how many more there are. @type {<T>(items: T[], length: number) => (T | string)[]} */
export const firstOf = (items, length) => (items.length > length ? [...items.slice(0, length), `${count(items.length - length)} more`] : items);

/** "a is", "a and b are", "7 nodes are". @type {(nodes: { name: string }[], one: string, several?: string) => string} */
export function named(nodes, one, several = one) {
  const who = nodes.length > 3 ? counted(nodes.length, 'node') : listed(nodes.map(({ name }) => name)).join('');
  return `${who} ${nodes.length === 1 ? one : several}`;
}

/** @type {(bytes: number) => string} */
export function size(bytes) {
  const units = ['bytes', 'KB', 'MB', 'GB', 'TB'];
  const unit = bytes < 1000 ? 0 : Math.min(Math.floor(Math.log10(bytes) / 3), units.length - 1);
  return unit === 0 ? `${count(bytes)} ${bytes === 1 ? 'byte' : 'bytes'}` : `${rough(bytes / 1000 ** unit)} ${units[unit]}`;
}

/** "0.4 s", "3 s", "3 min", "5 h", "12 days". @type {(ms: number) => string} */
export function duration(ms) {
  const seconds = Math.max(ms, 0) / 1000;
  if (seconds < 0.95) return `${seconds.toFixed(1)} s`;
  if (seconds < 100) return `${Math.round(seconds)} s`;
  if (seconds < 6000) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.round(seconds / 3600)} h`;
  return `${count(seconds / 86_400)} days`;
}

/** The time of day, in the time zone of the browser: 14:05:30. @type {(ms: number) => string} */
export const clock = (ms) => new Date(ms).toTimeString().slice(0, 8);

/** The date and the time, in the time zone of the browser. @type {(ms: number) => string} */
export const moment = (ms) => new Date(ms).toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'medium' });
