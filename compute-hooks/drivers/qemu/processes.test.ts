import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runningGuests } from './processes.ts';

test('running guests are found among the other files in their folder', async () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-guests-'));
  const [here, gone] = [randomUUID(), randomUUID()];
  const guest = spawn('sh', ['-c', 'echo; read line', `guest=${here},`]);
  try {
    // A process that has only just been started has no command line yet.
    await once(guest.stdout, 'data');
    for (const id of [here, gone]) {
      fs.mkdirSync(join(folder, id));
      fs.writeFileSync(join(folder, id, 'pid'), String(guest.pid));
    }
    fs.mkdirSync(join(folder, randomUUID()));
    // The result of the KVM probe.
    fs.writeFileSync(join(folder, 'accelerator.json'), '{}');
    expect(runningGuests(folder)).toEqual([guest.pid]);
    expect(runningGuests(join(folder, 'none'))).toEqual([]);
  } finally {
    guest.kill();
    fs.rmSync(folder, { recursive: true });
  }
});
