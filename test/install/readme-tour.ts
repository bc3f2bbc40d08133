/** The commands of the README's examples. */
import { scriptOf } from '../conformance/guides/guide-script.ts';

/** Without `./pileus test`, which is what runs them, and with a line typed into the shell. */
export const readmeScript = scriptOf('../README.md')
  .replace(/^\.\/pileus test .*\n/m, '')
  .replace(/server ssh web$/m, `$& <<< 'grep /mnt/vdb /proc/mounts && echo guest $((6 * 7))'`);

/** For a machine that has the clients, and a running cloud with all services. */
export const tour = readmeScript.replace(/^(apt-get|\.\/pileus (up|down)) .*\n/gm, '');

/** The content of the object that the README stores and prints. */
export const greeting = 'Hello, Pileus';
