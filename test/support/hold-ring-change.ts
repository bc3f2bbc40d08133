/** For `node --import`: the cloud's side of `ring-gate.ts`. */
import * as fs from 'node:fs';
import { registerHooks } from 'node:module';
import type { RingChange } from '#membership/ring/ring-change';

const gate = process.env.RING_GATE ?? '';

export function addGate({ prototype }: typeof RingChange): void {
  const { advance } = prototype;
  prototype.advance = async function (this: RingChange, signal) {
    const { state, wave } = this.progress();
    if (state !== 'running' || wave === 0 || !fs.existsSync(`${gate}.closed`))
      return await advance.call(this, signal);
    fs.writeFileSync(`${gate}.reached`, '');
  };
}

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    // The launcher usually runs bundled sources, whose file names tell nothing.
    if (!/\b(class RingChange |RingChange=class)\{/.test(`${loaded.source}`)) return loaded;
    const added = `import { addGate } from '${import.meta.url}'; addGate(RingChange);`;
    return { ...loaded, source: `${loaded.source}\n${added}` };
  },
});
