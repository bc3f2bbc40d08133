/** Bundles `dashboard/` in memory at the first request, so that startup does not wait for it. */
import * as fs from 'node:fs';
import { basename, extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { deserialize, serialize } from 'node:v8';
import { gzip } from 'node:zlib';
import type { Plugin } from 'esbuild';
import { Failure } from '#common';

const folder = join(import.meta.dirname, '../../dashboard');
/** The container image has this file instead of esbuild. */
const prebuilt = join(import.meta.dirname, '../../.runtime/dashboard.bin');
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
  readonly page: Buffer;
  /** The elements that load the icon and the styles, for the manual's pages. */
  readonly head: string;
}

export class Bundler {
  private cached: { readonly of: number; readonly bundle: Promise<Bundle> } | undefined;

  bundle(): Promise<Bundle> {
    const of = newest(folder);
    if (this.cached?.of !== of) {
      const bundle = fs.existsSync(prebuilt)
        ? fs.promises.readFile(prebuilt).then(deserialize)
        : make();
      this.cached = { of, bundle };
      // The next request retries.
      bundle.catch(() => {
        this.cached = undefined;
      });
    }
    return this.cached.bundle;
  }
}

export async function prebuildDashboard(): Promise<void> {
  fs.writeFileSync(prebuilt, serialize(await make()));
}

function newest(path: string): number {
  const entries = fs.readdirSync(path, { withFileTypes: true, recursive: true });
  const times = entries.map(({ parentPath, name }) => fs.statSync(join(parentPath, name)).mtimeMs);
  return Math.max(...times);
}

/**
 * Makes every lazy chunk import the entry point, so that esbuild does not split the entry point
 * into many shared chunks. Translations are exempt, because the entry point awaits them.
 */
const together: Plugin = {
  name: 'together',
  setup: (build) => {
    build.onResolve({ filter: /./ }, async ({ kind, path, resolveDir }) => {
      if (kind !== 'dynamic-import') return undefined;
      const resolved = await build.resolve(path, { kind: 'import-statement', resolveDir });
      return resolved.path.startsWith(join(folder, 'i18n'))
        ? resolved
        : { ...resolved, namespace: 'later' };
    });
    build.onLoad({ filter: /./, namespace: 'later' }, ({ path }) => ({
      contents: `import ${JSON.stringify(join(folder, 'main.tsx'))};\nexport * from ${JSON.stringify(path)};`,
      resolveDir: folder,
    }));
  },
};

const fontPath = (): string =>
  fileURLToPath(import.meta.resolve('@fontsource-variable/inter/wght.css'));

/** Turns `styles/icons.json` into one CSS class per Lucide icon, and resolves the font. */
const styleAssets: Plugin = {
  name: 'style-assets',
  setup: (build) => {
    build.onResolve({ filter: /^text-font$/ }, () => ({ path: fontPath() }));
    build.onLoad({ filter: /styles\/icons\.json$/ }, ({ path }) => {
      const lucide = new URL(import.meta.resolve('@iconify-json/lucide/icons.json'));
      const { icons, aliases } = JSON.parse(fs.readFileSync(lucide, 'utf8'));
      const names: Record<string, string> = JSON.parse(fs.readFileSync(path, 'utf8'));
      const rules = Object.entries(names).map(([name, source]) => {
        const icon = icons[aliases[source]?.parent ?? source];
        if (icon === undefined) throw new Error(`Lucide has no icon ${source}; correct ${path}`);
        const svg = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 24 24">${icon.body}</svg>`;
        return `.i-${name} { mask-image: url('data:image/svg+xml,${svg}') }`;
      });
      return { contents: rules.join('\n'), loader: 'css' };
    });
  },
};

const contentTypes: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.woff2': 'font/woff2',
};

async function make(): Promise<Bundle> {
  const esbuild = await import('esbuild').catch((error: unknown) => {
    throw new Failure(
      'busy',
      'no-bundler',
      'The dashboard cannot be built because esbuild does not load. Reinstall the dependencies, or use the command-line clients',
      {
        cause: error,
      },
    );
  });
  const built = await esbuild.build({
    entryPoints: { app: join(folder, 'main.tsx'), look: join(folder, 'styles/index.css') },
    bundle: true,
    minify: true,
    write: false,
    metafile: true,
    outdir: join(folder, assetsPath),
    // Optional code is loaded on demand. File names change with the content.
    splitting: true,
    plugins: [together, styleAssets],
    loader: { '.svg': 'file', '.woff2': 'file' },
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

    assets.set(`/${assetsPath}/${basename(path)}`, {
      type: contentTypes[extname(path)] ?? 'application/octet-stream',
      body,
      gzipped: await compress(body),
    });
  }
  const entry = (name: string): string =>
    assets.keys().find((path) => path.startsWith(`/${assetsPath}/${name}-`)) ?? '';
  const page = fs
    .readFileSync(join(folder, 'index.html'), 'utf8')
    .replace('/main.tsx', entry('app'))
    .replace('/styles/logo.svg', entry('logo'))
    .replace('/styles/index.css', entry('look'))
    .replace(
      '</head>',
      `${neededBy(basename(entry('app')), built.metafile.outputs)
        .map((name) => `<link rel="modulepreload" href="/${assetsPath}/${name}">`)
        .join('')}</head>`,
    );
  const head = `<link rel="icon" href="${entry('logo')}"><link rel="stylesheet" href="${entry('look')}">`;
  return { assets, page: Buffer.from(page), head };
}

interface Part {
  readonly imports: readonly { readonly path: string; readonly kind: string }[];
}

/** The chunks to preload; a browser would otherwise discover them one after another. */
function neededBy(name: string, outputs: Readonly<Record<string, Part>>): readonly string[] {
  const parts = new Map(Object.entries(outputs).map(([path, part]) => [basename(path), part]));
  const needed = new Set([name]);
  for (const one of needed)
    for (const { path, kind } of parts.get(one)?.imports ?? [])
      if (kind === 'import-statement') needed.add(basename(path));
  needed.delete(name);
  return [...needed];
}
