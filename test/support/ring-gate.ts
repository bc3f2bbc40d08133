/** Holds a cloud's ring change after its first wave, so that a test acts before the change ends. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { until } from '#common/testing/until';
import type { TestCloud } from './cloud.ts';

export class RingGate {
  /** The gate works in a cloud that is started with these variables. */
  readonly env: Record<string, string>;
  private readonly file: string;

  constructor(cloud: TestCloud) {
    this.file = join(cloud.data, '..', 'ring-gate');
    const hook = new URL('./hold-ring-change.ts', import.meta.url);
    this.env = { RING_GATE: this.file, NODE_OPTIONS: `--import ${hook}` };
  }

  /** `meanwhile` runs after the first wave of the change that `begin` starts. */
  async hold<T>(begin: () => Promise<T>, meanwhile: () => Promise<unknown>): Promise<T> {
    const [closed, reached] = [`${this.file}.closed`, `${this.file}.reached`];
    fs.rmSync(reached, { force: true });
    fs.writeFileSync(closed, '');
    try {
      const begun = await begin();
      await until(() => fs.existsSync(reached));
      await meanwhile();
      return begun;
    } finally {
      fs.rmSync(closed);
    }
  }
}
