/** Draws the processor times of a result of `bench cluster` as SVG bar charts. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';

const ResultSchema = Type.Object({
  rows: Type.Array(
    Type.Object({
      name: Type.String(),
      stores: Type.Record(
        Type.String(),
        Type.Union([Type.Object({ cpu_ms: Type.Number({ minimum: 0 }) }), Type.Null()]),
      ),
    }),
  ),
});
export type ChartRow = Static<typeof ResultSchema>['rows'][number];

interface Chart {
  readonly file: string;
  readonly title: string;
  /** The heading of each panel, by the name of its row. */
  readonly panels: Readonly<Record<string, string>>;
}

const charts: readonly Chart[] = [
  {
    file: 'requests.svg',
    title: 'Requests on three nodes: ms of CPU time for each (less is better)',
    panels: {
      'PUT 4 KiB ×32': 'PUT 4 KiB',
      'GET 4 KiB ×32': 'GET 4 KiB',
      'PUT 1 MiB ×32': 'PUT 1 MiB',
      'GET 1 MiB ×32': 'GET 1 MiB',
    },
  },
  {
    file: 'transfers.svg',
    title: 'Large files on three nodes: ms of CPU time for each MiB (less is better)',
    panels: {
      'rclone, large file, upload, MiB': 'rclone, upload',
      'rclone, large file, download, MiB': 'rclone, download',
      'restic, large file, upload, MiB': 'restic, backup',
      'restic, large file, download, MiB': 'restic, restore',
    },
  },
  {
    file: 'volumes.svg',
    title: 'Volumes on three nodes: ms of CPU time (less is better)',
    panels: {
      'volume, sequential write, MiB': 'Sequential write, for each MiB',
      'volume, sequential read, MiB': 'Sequential read, for each MiB',
      'volume, 4 KiB with a flush': 'Write of 4 KiB with a flush',
    },
  },
];

const columns = 2;
const [marginPx, titlePx, linePx] = [16, 52, 22];
const [panelPx, labelPx, barPx] = [364, 84, 216];

export function readChartRows(path: string): ChartRow[] {
  try {
    const result: unknown = JSON.parse(fs.readFileSync(path, 'utf8'));
    Value.Assert(ResultSchema, result);
    return result.rows;
  } catch (cause) {
    const message = `${path} cannot be read, or is not a result of bench cluster. Write one with its option --json`;
    throw new Failure('invalid', 'bench-result', message, { cause });
  }
}

/** By file name. A chart whose rows were not measured is left out. */
export function drawCharts(rows: readonly ChartRow[]): Map<string, string> {
  return new Map(
    charts.flatMap(({ file, title, panels }) => {
      const measured = Object.entries(panels).flatMap(([name, heading]) =>
        rows.filter((row) => row.name === name).map((row) => ({ ...row, name: heading })),
      );
      return measured.length === 0 ? [] : [[file, drawChart(title, measured)] as const];
    }),
  );
}

/** Returns the paths that it wrote. */
export function writeCharts(rows: readonly ChartRow[], folder: string): string[] {
  const drawn = drawCharts(rows);
  if (drawn.size === 0) {
    const message =
      'The result has no row that a chart shows. Run bench cluster with the part requests, large, restic or volumes';
    throw new Failure('invalid', 'bench-result', message);
  }
  fs.mkdirSync(folder, { recursive: true });
  for (const [file, svg] of drawn) fs.writeFileSync(join(folder, file), svg);
  return [...drawn.keys()].map((file) => join(folder, file));
}

/** The background is opaque, so that the text is legible on a dark page too. */
function drawChart(title: string, panels: readonly ChartRow[]): string {
  const rowPx = linePx * (2 + Math.max(...panels.map((panel) => barsOf(panel).length)));
  const width = 2 * marginPx + columns * panelPx;
  const height = titlePx + Math.ceil(panels.length / columns) * rowPx - marginPx;
  const placed = panels.flatMap((panel, at) =>
    drawPanel(panel, {
      x: marginPx + (at % columns) * panelPx,
      y: titlePx + Math.floor(at / columns) * rowPx,
    }),
  );
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img" font-family="sans-serif" font-size="13" fill="#1f2933">`,
    `<title>${title}</title>`,
    `<rect width="${width}" height="${height}" fill="#fff"/>`,
    `<text x="${marginPx}" y="28" font-size="15" font-weight="bold">${title}</text>`,
    ...placed,
    '</svg>\n',
  ].join('\n');
}

/** The floor is no store. */
const barsOf = ({ stores }: ChartRow) =>
  Object.entries(stores).filter(([name]) => name !== 'floor');

/** Each panel has its own scale, which starts at zero. */
function drawPanel(panel: ChartRow, { x, y }: { x: number; y: number }): string[] {
  const bars = barsOf(panel);
  const largest = Math.max(...bars.map(([, figures]) => figures?.cpu_ms ?? 0));
  const lines = bars.flatMap(([store, figures], at) => {
    const top = y + linePx * (at + 1);
    const length = figures?.cpu_ms ? Math.round((barPx * figures.cpu_ms) / largest) : 0;
    const color = store.startsWith('Pileus') ? '#2563eb' : '#9aa5b1';
    const figure =
      figures === null ? 'failed' : figures.cpu_ms.toFixed(figures.cpu_ms < 10 ? 2 : 1);
    return [
      `<text x="${x}" y="${top + 12}">${escaped(store)}</text>`,
      `<rect x="${x + labelPx}" y="${top}" width="${length}" height="15" fill="${color}"/>`,
      `<text x="${x + labelPx + length + 6}" y="${top + 12}">${figure}</text>`,
    ];
  });
  return [`<text x="${x}" y="${y + 12}" font-weight="bold">${panel.name}</text>`, ...lines];
}

const escaped = (text: string): string =>
  text.replace(/[<>&]/g, (character) => `&#${character.charCodeAt(0)};`);
