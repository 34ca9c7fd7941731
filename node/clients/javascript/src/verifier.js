// Verifies headers from a root of trust on.

import { invalid, TintypeError } from './error.js';
import { genesisIn, request } from './http.js';
import { checkpointIn, LightClient, trustBlock, trustGenesis } from './light.js';

export class Verifier {
  #client;
  /** @type {Promise<LightClient> | undefined} */
  #light;

  /**
   * @param {Pick<import('./client.js').Client, 'ask' | 'endpoint'>} client
   * @param {string} [trust] a genesis or `HEIGHT:HASH`. By default the genesis that a node sends first
   */
  constructor(client, trust) {
    this.#client = client;
    this.trust = trust;
  }

  /** The trusted block or genesis. */
  async start() {
    return (await this.#startLight()).start;
  }

  /** A verifier with the same root of trust that follows the chain on its own. @param {ConstructorParameters<typeof Verifier>[0]} client */
  fork(client) {
    const fork = new Verifier(client, this.trust);
    fork.#light = this.#light;
    fork.reset();
    return fork;
  }

  /** Forgets the verified headers, which a chain that went back may have lost. */
  reset() {
    this.#light = this.#light?.then(({ start }) => new LightClient(start));
    this.#light?.catch(() => (this.#light = undefined));
  }

  /**
   * The verified header of an answer. `past` also accepts those from before a restore.
   * @type {(node: import('./endpoint.js').Target, answer: any, height?: number, past?: boolean) => Promise<import('./light.js').Header>}
   */
  async verifyHeader(node, { header, certificate }, height, past) {
    if (!header || !certificate) throw new TintypeError('unverified', 'the answer has no certificate', 'ask for another height');
    const light = await this.#startLight();
    const verified = await light[past ? 'verifyWithPast' : 'verify'](header, certificate, (needed, query = '') => request(node, `/v1/light/${needed}${query}`));
    if (height != null && Number(height) !== verified.height) throw invalid('it is for another height than requested');
    return verified;
  }

  #startLight() {
    if (this.#light) return this.#light;
    this.#light = this.#readTrust().then((trusted) => new LightClient(trusted));
    // A node that does not answer now may answer later.
    this.#light.catch(() => (this.#light = undefined));
    return this.#light;
  }

  async #readTrust() {
    const ask = (/** @type {string} */ path, /** @type {typeof trustGenesis} */ check) =>
      this.#client.ask(async (node) => check(await request(this.#client.endpoint(node), path)));
    if (this.trust === undefined) return ask('/v1/genesis', trustGenesis);
    const block = checkpointIn(this.trust);
    return block ? ask(`/v1/light/${block.height}`, (found) => trustBlock(block.hash, found)) : trustGenesis(genesisIn(this.trust));
  }
}
