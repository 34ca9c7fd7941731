// A block needs the votes of more than two thirds of the voting power.

/** @type {(nodes: NetworkNode[]) => number} */
const powerOf = (nodes) => nodes.reduce((sum, { power }) => sum + power, 0);

/** @type {(group: NetworkNode[], all: NetworkNode[]) => boolean} */
export const isQuorum = (group, all) => 3 * powerOf(group) > 2 * powerOf(all);

/** The least number of validators that can make blocks. @type {(powers: number[]) => number} */
export function validatorsNeeded(powers) {
  const total = powers.reduce((sum, power) => sum + power, 0);
  let voting = 0;
  const needed = [...powers].sort((a, b) => b - a).findIndex((power) => 3 * (voting += power) > 2 * total);
  return needed + 1;
}
