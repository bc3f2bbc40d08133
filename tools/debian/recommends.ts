/** Prints the `Recommends` of the Debian package: what Pileus would otherwise install itself. */
import { packagesFor } from '../../common/system/packages.ts';

const { images, servers, guest, networks, checksums } = packagesFor;
const engines = new Set<string>([...servers, ...images, ...guest, ...networks, ...checksums]);
process.stdout.write(`Recommends: ${[...engines].join(', ')}\n`);
