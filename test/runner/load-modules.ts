/** Cheaper loading of modules, for a run that does not watch files. */
import { type ResolveFnOutput, registerHooks, setSourceMapsSupport } from 'node:module';

/**
 * Vitest reports each import to its main process, for the graph by which it reruns tests. It also
 * turns on source maps, which stripped types do not need.
 */
export function loadModulesDirectly(): void {
  setSourceMapsSupport(false);
  const resolved = new Map<string, ResolveFnOutput>();
  registerHooks({
    resolve(specifier, context, next) {
      const { parentURL = '', conditions } = context;
      const isOurs = parentURL.startsWith('file:') && !parentURL.includes('/node_modules/');
      if (!isOurs || !conditions.includes('import')) return next(specifier, context);
      if (/^\.\.?\/.*\.ts$/.test(specifier))
        return { url: new URL(specifier, parentURL).href, shortCircuit: true };
      if (specifier.startsWith('.')) return next(specifier, context);
      // The repository is one package, so a name means the same in all its files.
      const result = resolved.get(specifier) ?? next(specifier, context);
      resolved.set(specifier, result);
      return { ...result, shortCircuit: true };
    },
  });
}
