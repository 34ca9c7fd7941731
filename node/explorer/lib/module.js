// Reads the methods of a WebAssembly module. The page's policy forbids compiling one.

/** The ids of sections, and the kind of an import or export, in the binary format. */
const [TYPES, IMPORTS, FUNCTIONS, EXPORTS, FUNCTION] = [1, 2, 3, 7, 0];

/**
 * The exported functions without parameters and results, sorted. The chain has validated the
 * module, which imports only functions.
 * @type {(code: Uint8Array) => string[]}
 */
export function methodsOf(code) {
  let at = 8;
  const number = () => {
    for (let value = 0, unit = 1; ; unit *= 128) {
      const byte = code[at++];
      if (byte === undefined) throw new Error('the code is no WebAssembly module');
      value += (byte & 127) * unit;
      if (byte < 128) return value;
    }
  };
  const bytes = (length = number()) => code.subarray(at, (at += length));
  // Whether each type, and each function, has no parameters and no results.
  const types = [];
  const functions = [];
  const methods = [];
  const readItem = {
    [TYPES]() {
      const [, parameters, results] = [number(), bytes(), bytes()];
      types.push(parameters.length + results.length === 0);
    },
    [IMPORTS]() {
      const [, , , type] = [bytes(), bytes(), number(), number()];
      functions.push(types[type]);
    },
    [FUNCTIONS]: () => functions.push(types[number()]),
    [EXPORTS]() {
      const [name, kind, index] = [new TextDecoder().decode(bytes()), number(), number()];
      if (kind === FUNCTION && functions[index] && /^\w{1,64}$/.test(name)) methods.push(name);
    },
  };
  while (at < code.length) {
    const [id, length] = [number(), number()];
    const end = at + length;
    for (let left = readItem[id] ? number() : 0; left > 0 && at < end; left--) readItem[id]();
    at = end;
  }
  return methods.sort();
}
