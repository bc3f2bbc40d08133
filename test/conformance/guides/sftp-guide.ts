/** Runs the SFTP guide as it is printed. Only the folder and the port differ. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { launcher, runOk, type TestCloud } from '../../support/cloud.ts';
import { scriptOf } from './guide-script.ts';

export async function followSftpGuide(cloud: TestCloud) {
  const [cwd, port] = [join(cloud.data, '..'), cloud.portBase + 18];
  fs.symlinkSync(launcher, join(cwd, 'pileus'));
  const script = scriptOf('user/sftp.md').replaceAll('8098', String(port));
  const env = { HOME: cwd, PILEUS_DATA: cloud.data };
  const printed = await runOk('bash', ['-ec', `${script}\necho "login=$login"`], { cwd, env });
  return { cwd, port, printed, login: /^login=(.*)$/m.exec(printed)?.[1] ?? '' };
}
