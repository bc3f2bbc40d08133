/** Prints the field of Debian's control file that names the engines: what the running program would otherwise install. */
import { packagesFor } from '../../common/system/packages.ts';

const { images, servers, guest, networks, checksums } = packagesFor;
const engines = new Set<string>([...servers, ...images, ...guest, ...networks, ...checksums]);
process.stdout.write(`Recommends: ${[...engines].join(', ')}\n`);
