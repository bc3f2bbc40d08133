/**
 * Mutation test of the sweep: removes each authorization check from a copy of the sources, and
 * prints the request that detects it. `node test/conformance/guards/planted-holes.ts [name…]` exits
 * with 1 if a hole is not detected.
 */
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Hole, holes } from './known-holes.ts';

const root = join(import.meta.dirname, '../../..');
const left = new Set(['.git', '.cache', '.runtime', 'data', 'node_modules', 'bench', 'docs']);

function copyInto(folder: string): void {
  for (const name of fs.readdirSync(root))
    if (!left.has(name))
      // The launcher uses these timestamps to see that the packages are installed.
      fs.cpSync(join(root, name), join(folder, name), {
        recursive: true,
        preserveTimestamps: true,
      });
  for (const name of ['node_modules', '.runtime'])
    fs.symlinkSync(join(root, name), join(folder, name));
}

/** The sweep's findings for the copy with this hole. */
function search(folder: string, { file, from, to, in: services }: Hole): string | undefined {
  const path = join(folder, file);
  const source = fs.readFileSync(path, 'utf8');
  if (!source.includes(from)) throw new Error(`${file} no longer holds: ${from}`);
  fs.writeFileSync(path, source.replace(from, to));
  try {
    const script = join(folder, 'test/conformance/guards/print.ts');
    const run = spawnSync(
      process.execPath,
      ['--disable-warning=ExperimentalWarning', script, ...services],
      { cwd: folder, encoding: 'utf8', maxBuffer: 64 * 1024 * 1024 },
    );
    const lines = run.stdout.split('\n').filter((line) => line.startsWith('! '));
    if (run.status !== 0 && lines.length === 0) throw new Error(run.stderr.slice(-2_000));
    return lines[0];
  } finally {
    fs.writeFileSync(path, source);
  }
}

const filters = process.argv.slice(2);
const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-hole-'));
try {
  copyInto(folder);
  for (const hole of holes) {
    if (filters.length > 0 && !filters.some((word) => hole.name.includes(word))) continue;
    const findings = search(folder, hole);
    console.log(
      `${findings === undefined ? 'NOT FOUND' : 'found'} | ${hole.name} | ${findings?.slice(2, 240) ?? ''}`,
    );
    if (findings === undefined) process.exitCode = 1;
  }
} finally {
  fs.rmSync(folder, { recursive: true, force: true });
}
