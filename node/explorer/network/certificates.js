// The certificates that are drawn. Each needs only a quorum, so they do not show who is absent.

/**
 * @typedef {{ height: number, round: number, proposer: string, signers: string[], arrived: number }} Certificate `arrived` is the time at
 *   which this browser got it
 */

/** How long the votes of a certificate are on their way on the screen, and the pause between two certificates that are shown. */
const MOVEMENT_MS = 1500;
const MOVEMENT_PAUSE_MS = 600;

export class Certificates {
  /** @type {Certificate | null} */
  last = null;
  /** The newest one comes first. @type {Certificate[]} */
  #moving = [];

  /** @type {(certificate: Certificate) => void} */
  add(certificate) {
    if (certificate.height <= (this.last?.height ?? 0)) return;
    this.last = certificate;
    if (certificate.arrived > (this.#moving[0]?.arrived ?? 0) + MOVEMENT_PAUSE_MS)
      this.#moving = [certificate, ...this.#moving].slice(0, 4);
  }

  /** Those that are drawn as movement: few enough to follow with the eye. @type {(now: number) => Certificate[]} */
  moving(now) {
    return this.#moving.filter(({ arrived }) => arrived > now - MOVEMENT_MS);
  }
}
