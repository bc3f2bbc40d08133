/**
 * The browser program, made from the sources when it is first asked for and kept in memory: nothing generated lies in the repository, the start
 * of a cloud waits for nothing, and what runs is what stands in `dashboard/`. The bundler is a process of its own, which ends afterwards.
 */
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { Plugin } from 'esbuild';
import { Failure } from '#common';

const folder = join(import.meta.dirname, '../../dashboard');
const assetsPath = 'assets';
const compress = promisify(gzip);

export interface Asset {
  readonly type: string;
  readonly body: Buffer;
  readonly gzipped: Buffer;
}

export interface Bundle {
  /** By path, which changes with the content. */
  readonly assets: ReadonlyMap<string, Asset>;
  /** The page that loads them. */
  readonly page: Buffer;
}

export class Bundler {
  private made: { readonly of: number; readonly bundle: Promise<Bundle> } | undefined;

  /** Made anew when the sources have changed. */
  bundle(): Promise<Bundle> {
    const of = newest(folder);
    if (this.made?.of !== of) {
      const bundle = make();
      this.made = { of, bundle };
      // Whoever asks next tries again.
      bundle.catch(() => {
        this.made = undefined;
      });
    }
    return this.made.bundle;
  }
}

/** When the newest of the sources was written. */
function newest(path: string): number {
  const entries = fs.readdirSync(path, { withFileTypes: true, recursive: true });
  const times = entries.map(({ parentPath, name }) => fs.statSync(join(parentPath, name)).mtimeMs);
  return Math.max(...times);
}

/**
 * Parts that come later reach the whole beginning, so the bundler keeps that in one piece; else it would be cut into twenty, by who shares what.
 * Words are left out: the beginning waits for them.
 */
const together: Plugin = {
  name: 'together',
  setup: (build) => {
    build.onResolve({ filter: /./ }, async ({ kind, path, resolveDir }) => {
      if (kind !== 'dynamic-import') return undefined;
      const found = await build.resolve(path, { kind: 'import-statement', resolveDir });
      return found.path.startsWith(join(folder, 'i18n')) ? found : { ...found, namespace: 'later' };
    });
    build.onLoad({ filter: /./, namespace: 'later' }, ({ path }) => ({
      contents: `import ${JSON.stringify(join(folder, 'main.tsx'))};\nexport * from ${JSON.stringify(path)};`,
      resolveDir: folder,
    }));
  },
};

async function make(): Promise<Bundle> {
  const esbuild = await import('esbuild').catch((error: unknown) => {
    throw new Failure('busy', 'no-bundler', 'The dashboard cannot be made on this system', {
      cause: error,
    });
  });
  const built = await esbuild.build({
    entryPoints: { app: join(folder, 'main.tsx'), look: join(folder, 'styles/index.css') },
    bundle: true,
    minify: true,
    write: false,
    metafile: true,
    outdir: join(folder, assetsPath),
    // What a page may do without is fetched when it is wanted. Names change with the content.
    splitting: true,
    plugins: [together],
    entryNames: '[name]-[hash]',
    chunkNames: '[name]-[hash]',
    format: 'esm',
    target: 'es2022',
    jsx: 'automatic',
    jsxImportSource: 'preact',
    tsconfigRaw: {},
    legalComments: 'none',
    logLevel: 'silent',
  });
  await esbuild.stop();
  const assets = new Map<string, Asset>();
  for (const { path, contents } of built.outputFiles) {
    const body = Buffer.from(contents);
    const type = path.endsWith('.css') ? 'css' : 'javascript';
    assets.set(`/${assetsPath}/${basename(path)}`, {
      type: `text/${type}; charset=utf-8`,
      body,
      gzipped: await compress(body),
    });
  }
  const entry = (name: string): string =>
    [...assets.keys()].find((path) => path.startsWith(`/${assetsPath}/${name}-`)) ?? '';
  const page = fs
    .readFileSync(join(folder, 'index.html'), 'utf8')
    .replace('/main.tsx', entry('app'))
    .replace('/styles/index.css', entry('look'))
    .replace(
      '</head>',
      `${neededBy(basename(entry('app')), built.metafile.outputs)
        .map((name) => `<link rel="modulepreload" href="/${assetsPath}/${name}">`)
        .join('')}</head>`,
    );
  return { assets, page: Buffer.from(page) };
}

interface Part {
  readonly imports: readonly { readonly path: string; readonly kind: string }[];
}

/** Parts that the program begins with, told at once: a browser would find them one behind the other. */
function neededBy(name: string, outputs: Readonly<Record<string, Part>>): readonly string[] {
  const parts = new Map(Object.entries(outputs).map(([path, part]) => [basename(path), part]));
  const found = new Set([name]);
  for (const one of found)
    for (const { path, kind } of parts.get(one)?.imports ?? [])
      if (kind === 'import-statement') found.add(basename(path));
  found.delete(name);
  return [...found];
}
