// Errors of the nodes that are answers, such as that a block is pruned.

/**
 * For `catch`: gives null for an error with one of these codes, and throws the others again.
 * @type {(...codes: string[]) => (error: any) => null}
 */
export const unless =
  (...codes) =>
  (error) => {
    if (codes.includes(error.code)) return null;
    throw error;
  };
