// Decides for each node whether it agrees at a height, differs at a height, or is unknown. The rules
// are explained in cli/src/nodes/agreement/verdict.rs, and docs/vectors/verdicts.json tests both.

/**
 * @typedef {Record<number, string>} RootsByHeight
 * @typedef {{ roots?: RootsByHeight, source?: 'api' | 'attestation', diverged_at?: number,
 *   is_witness?: boolean, is_absent?: boolean }} Claims
 * @typedef {{ certified?: RootsByHeight, certified_from?: number, preferred_height?: number,
 *   nodes: Claims[] }} Evidence
 * @typedef {{ result: 'agrees' | 'differs', height: number, root: string | null,
 *   expected_root: string | null, evidence: string, compared_with: string }} Compared
 * @typedef {Compared | { result: 'unknown', reason: string }} Verdict
 */

/** @type {(reason: string) => Verdict} */
export const unknown = (reason) => ({ result: 'unknown', reason });

/** @type {(all: Evidence) => Verdict[]} */
export const verdicts = (all) => all.nodes.map((node) => verdict(all, node));

/** @type {(all: Evidence, node: Claims) => Verdict} */
function verdict(all, node) {
  const heights = Object.keys(node.roots ?? {}).map(Number).sort((a, b) => a - b);
  const compared = heights.flatMap((height) => compare(all, node, height) ?? []);
  const first = compared.find(({ result }) => result === 'differs');
  if (first) return first;
  if (node.diverged_at != null) {
    return { ...against(node, node.diverged_at, 'alarm', all.certified?.[node.diverged_at]), result: 'differs' };
  }
  if (heights.length === 0) return unknown('no_root');
  if (node.is_absent && node.source === 'attestation') return unknown('absent');
  const needsCertificate = Math.max(...heights) >= (all.certified_from ?? Infinity);
  const accepted = compared.filter(({ compared_with }) => !needsCertificate || compared_with === 'certificate');
  const best = accepted.find(({ height }) => height === all.preferred_height) ?? accepted.at(-1);
  return best ?? unknown(needsCertificate ? 'no_certificate' : 'nothing_to_compare');
}

/** @type {(all: Evidence, node: Claims, height: number) => Compared | null} */
function compare({ certified, nodes }, node, height) {
  if (certified?.[height]) return against(node, height, 'certificate', certified[height]);
  if (height >= (node.diverged_at ?? Infinity)) return null;
  const claims = nodes
    .filter((other) => other.is_witness && height < (other.diverged_at ?? Infinity))
    .flatMap((other) => other.roots?.[height] ?? []);
  if (claims.length === 0 || (claims.length === 1 && claims[0] === node.roots?.[height])) return null;
  const majority = claims.find((root) => 2 * claims.filter((other) => other === root).length > claims.length);
  return against(node, height, 'nodes', majority);
}

/** @type {(node: Claims, height: number, compared_with: string, expected_root?: string | null) => Compared} */
function against(node, height, compared_with, expected_root = null) {
  const root = node.roots?.[height] ?? null;
  const result = root === expected_root ? 'agrees' : 'differs';
  return { result, height, root, expected_root, evidence: node.source ?? 'api', compared_with };
}
