/**
 * Freezes a guest's file systems. A separate process thaws them, even if this process is killed.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { Failure } from '#common/failure';

const frozenSecondsMax = 60;

/**
 * The script thaws at the end of its input, or at the limit. A freeze that fails may have frozen
 * some file systems too.
 */
const guard = `trap '' PIPE
if said=$(virsh domfsfreeze --domain "$0" 2>&1); then
  echo frozen >&3
  exec 3>&-
  timeout ${frozenSecondsMax} cat || echo 'Too late'
fi
exec 3>&-
thawed=$(virsh domfsthaw --domain "$0" 2>&1 || virsh domfsthaw --domain "$0" 2>&1)
printf '%s\\n%s\\n' "$said" "$thawed"`;

export async function whileFrozen(guest: string, work: () => Promise<void>): Promise<void> {
  const child = spawn('sh', ['-c', guard, guest], {
    env: { ...process.env, LC_ALL: 'C' },
    detached: true,
    stdio: ['pipe', 'pipe', 'ignore', 'pipe'],
  });
  await once(child, 'spawn');
  const [input, output, , signal] = child.stdio;
  const report = text(output as NodeJS.ReadableStream);
  const isFrozen = (await text(signal as NodeJS.ReadableStream)) !== '';
  try {
    if (isFrozen) await work();
  } finally {
    input?.destroy();
    await report;
  }
  const problem = problemOf(guest, await report, isFrozen);
  if (problem !== undefined) throw new Failure('conflict', 'freeze-failed', problem);
}

function problemOf(guest: string, report: string, isFrozen: boolean): string | undefined {
  const errors = [...new Set(report.match(/(?<=^error: ).*/gm))].join('; ');
  const [, frozen] = /^Froze (\d+)/m.exec(report) ?? [];
  const [, thawed] = /^Thawed (\d+)/m.exec(report) ?? [];
  if (!isFrozen)
    return `The guest ${guest} could not be frozen (${errors || report.trim()}), so no snapshot was taken. Run qemu-guest-agent in it, or omit --freeze`;
  if (thawed === undefined)
    return `The snapshots were taken, but the guest ${guest} could not be thawed (${errors}). Run: virsh domfsthaw ${guest}`;
  if (report.startsWith('Too late') || Number(thawed) < Number(frozen))
    return `The guest ${guest} was thawed before the snapshots were complete, so they are only crash-consistent. Repeat the command`;
  return undefined;
}
