/**
 * A dynamic import takes longer the first time, so a seed would run differently after another one.
 * Modules that are loaded after this one therefore also wait for `imports.settle`.
 */
import { registerHooks } from 'node:module';

export const imports = { settle: (): Promise<void> => Promise.resolve() };

const key = 'pileus.sim.imports';
Object.assign(globalThis, { [Symbol.for(key)]: imports });

/** Its name is as long as the keyword, so that positions in the source stay valid. */
const replacement = `
async function IMPORT(specifier) {
  const settled = globalThis[Symbol.for('${key}')].settle();
  return (await Promise.all([import(specifier), settled]))[0];
}`;

/** Types have the forms `typeof import(…)` and `import(…).Name`. */
const dynamicImport = /(?<!typeof )\bimport\((?![^)]*\)\.[A-Z])/g;

registerHooks({
  load: (url, context, nextLoad) => {
    const loaded = nextLoad(url, context);
    if (loaded.format !== 'module-typescript' || url.includes('/test/sim/')) return loaded;
    const text = String(loaded.source);
    const source = text.replaceAll(dynamicImport, 'IMPORT(');
    // Node.js strips the types afterwards, so that its compile cache applies.
    return source === text ? loaded : { ...loaded, source: source + replacement };
  },
});
