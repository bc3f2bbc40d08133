/** How a bundle imports packages and built-in modules. */
import { relative } from 'node:path';
import type { Plugin } from 'esbuild';
import { real } from './entry-points.ts';

/**
 * Pure JavaScript packages with many files that every start loads. They are bundled with their
 * imports. Others stay external, because they may load binaries or their own files, start threads,
 * or lose exports.
 */
const bundledPackages = new Set([
  ...['ajv', 'commander', 'fast-xml-parser', 'fastify', 'kysely', 'prom-client', 'typebox'],
  ...['undici', 'yaml'],
]);
/** Every first start imports these dynamically. They are ES modules, or export nothing. */
const bundledOnDemand = new Set(['@peculiar/x509', 'reflect-metadata']);
/** Dependencies of those packages that must stay external, or that a start does not load. */
const externalPackages = new Set([
  ...['pino', '@fastify/ajv-compiler', '@fastify/fast-json-stringify-compiler', 'light-my-request'],
]);

const nameOf = (specifier: string): string =>
  specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');

export const packages: Plugin = {
  name: 'packages',
  setup(builder) {
    builder.onResolve({ filter: /^[^./#]/ }, ({ path, importer, kind }) => {
      if (kind === 'entry-point') return undefined;
      // Dynamic imports stay external: a bundled CommonJS package would have only a default export.
      if (kind === 'dynamic-import' && !bundledOnDemand.has(path)) return { path, external: true };
      if (kind === 'dynamic-import') return undefined;
      // Packages are in the program's folder, or next to it.
      const isOurs = !/^(\.\.|node_modules)\//.test(relative(real, importer));
      const isBundled = isOurs
        ? bundledPackages.has(nameOf(path))
        : !externalPackages.has(nameOf(path));
      return isBundled ? undefined : { path, external: true };
    });
  },
};

/**
 * Importing a built-in module evaluates all its lazy exports: `node:http` loads a whole second HTTP
 * client for its `WebSocket`. These shims read only the exports that the program uses.
 */
export const lazyBuiltins = (scope: 'shared' | 'each-import'): Plugin => ({
  name: 'lazy-builtins',
  setup(builder) {
    builder.onResolve({ filter: /^node:/ }, ({ path, kind, importer }) => {
      const suffix = scope === 'shared' ? '' : `?${relative(real, importer)}`;
      return kind === 'import-statement' ? { path, suffix, namespace: 'builtin' } : undefined;
    });
    builder.onLoad({ filter: /./, namespace: 'builtin' }, ({ path }) => ({
      contents: [
        `const builtin = process.getBuiltinModule('${path}');`,
        'const exportOf = (name) => builtin[name];',
        'export default builtin;',
        ...Object.keys(process.getBuiltinModule(path) ?? {}).map(
          (name) => `export const ${name} = /* @__PURE__ */ exportOf('${name}');`,
        ),
      ].join('\n'),
    }));
  },
});
