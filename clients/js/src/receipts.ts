/** Tracks the `seq` up to which all results of a job can be acknowledged. Results finish in any order. */
export class Receipts {
  /** The highest `seq` that has arrived. */
  arrived = 0;
  /** The highest `seq` that can be acknowledged. */
  finished = 0;
  /** For each `seq` from `finished` on, the one that arrived after it. */
  readonly #successors = new Map<number, number>();
  readonly #finishedEarly = new Set<number>();

  /** Records the arrival of a result. A repeated one is ignored. */
  arrive(seq: number): void {
    if (seq <= this.arrived) return;
    this.#successors.set(this.arrived, seq);
    this.arrived = seq;
  }

  finish(seq: number): void {
    this.#finishedEarly.add(seq);
    for (;;) {
      const next = this.#successors.get(this.finished);
      if (next === undefined || !this.#finishedEarly.delete(next)) return;
      this.#successors.delete(this.finished);
      this.finished = next;
    }
  }
}
