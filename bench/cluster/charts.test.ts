import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { benchProgram } from '../commands.ts';
import { renderFigure } from '../table.ts';
import { drawCharts, readChartRows } from './charts.ts';

const docs = join(import.meta.dirname, '../../docs');
const published = join(docs, 'charts/three-machines.json');
const page = fs.readFileSync(join(docs, 'performance.md'), 'utf8');
const scratch = fs.mkdtempSync(join(tmpdir(), 'pileus-charts-'));
afterAll(() => fs.rmSync(scratch, { recursive: true, force: true }));

const draw = (result: string) =>
  benchProgram(
    () => {},
    () => {},
  ).parseAsync(['charts', result, join(scratch, 'charts')], { from: 'user' });

const svgsIn = (folder: string) =>
  fs
    .readdirSync(folder)
    .filter((name) => name.endsWith('.svg'))
    .map((name) => [name, fs.readFileSync(join(folder, name), 'utf8')]);

test("the page's charts are those that the command draws from the published result", async () => {
  await draw(published);
  const drawn = svgsIn(join(scratch, 'charts'));
  expect(svgsIn(join(docs, 'charts'))).toEqual(drawn);
  expect(page.match(/(?<=\(charts\/).*\.svg/g)).toEqual(drawn.map(([name]) => name));
});

test("the page's table has the rows of the published result, in order", () => {
  const [heading = [], , ...lines] = (
    /^\| \| Pileus \| Pileus 3\+3 .*?\n\n/ms.exec(page)?.[0] ?? ''
  )
    .trim()
    .split('\n')
    .map((line) => line.split('|').slice(2, -1))
    .map((cells) => cells.map((cell) => cell.trim()));
  const expected = readChartRows(published).map(({ stores }) =>
    heading.map((store) => {
      const figures = stores[store];
      if (figures === undefined) return '';
      return figures === null ? 'fails' : renderFigure(figures.cpu_ms);
    }),
  );
  const asRendered = (cell: string) => (/^\d/.test(cell) ? renderFigure(Number(cell)) : cell);
  expect(heading).toHaveLength(6);
  expect(lines.map((cells) => cells.map(asRendered))).toEqual(expected);
});

test('bars are proportional, a failed store has none, and the floor is left out', () => {
  const stores = { Pileus: { cpu_ms: 1 }, 'A&B': { cpu_ms: 4 }, C: null, floor: { cpu_ms: 9 } };
  const charts = drawCharts([{ name: 'PUT 4 KiB ×32', stores }]);
  expect([...charts.keys()]).toEqual(['requests.svg']);
  const svg = charts.get('requests.svg') ?? '';
  expect(svg.match(/(?<=width=")\d+(?=" height="15")/g)).toEqual(['54', '216', '0']);
  expect(svg).toMatch(/>A&#38;B<.*>failed</s);
  expect(svg).not.toContain('floor');
});

test.each([
  ['{"rows":[]}', 'no row that a chart shows'],
  ['{"rows":[{"workload":"PUT"}]}', 'is not a result of bench cluster'],
  ['PUT', 'is not a result of bench cluster'],
])('the result %s is refused', async (content, message) => {
  fs.writeFileSync(join(scratch, 'result.json'), content);
  await expect(draw(join(scratch, 'result.json'))).rejects.toThrow(message);
});
