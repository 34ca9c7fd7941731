// What makes a view out of date. Each function reduces a summary to a text, and the page loads the
// view again when that text changes.

/** The default. Heights and mempools can also change while the chain is stalled. @type {(summary: Summary) => string} */
export const anyNews = ({ height, nodes }) => `${height}: ${nodes.map((node) => `${node.height} ${node.waiting}`)}`;

/** For what can never change, such as a block. */
export const noNews = () => '';

/** @type {(summary: Summary) => string} */
export const whoAnswers = ({ nodes }) => `${nodes.filter(({ answers }) => answers).map(({ name }) => name)}`;

/** @type {(summary: Summary) => string} */
export const whoDiffers = ({ nodes }) => `${nodes.filter(({ verdict }) => verdict.result === 'differs').map(({ name }) => name)}`;
