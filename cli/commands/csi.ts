/** `pileus csi`: the Container Storage Interface driver. */
import { once } from 'node:events';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { Command, Option } from 'commander';
import { Failure } from '#common/failure';
import { version } from '#membership/version';

interface CsiOptions {
  readonly node?: string | true;
  readonly fsType: 'ext4' | 'xfs';
  readonly registration?: string;
}

const about = `
It acts as the user and project of the loaded openrc. A node needs none: it gets a credential for
each of its volumes. The chart tools/helm/pileus-csi runs it: see docs/operator/csi.md.`;

export const csiCommand = (): Command =>
  new Command('csi')
    .description('run the CSI driver, which gives volumes to Kubernetes')
    .argument('<socket>', 'the Unix socket to listen on')
    .option(
      '--node [name]',
      'also mount volumes, as the node of this name (default: the host name)',
    )
    .addOption(
      new Option('--fs-type <type>', 'the file system of a volume that names none')
        .choices(['ext4', 'xfs'])
        .default('ext4'),
    )
    .option('--registration <socket>', 'register with the kubelet, through its plugins_registry')
    .addHelpText('after', about)
    .action(runDriver);

async function runDriver(socket: string, { node, fsType, registration }: CsiOptions) {
  const { createLogger, systemClock } = await import('#common');
  const { sessionOptions } = await import('#common/volume-client/volume-api');
  const { startDriver } = await import('#csi');
  const { credentialsIn } = await import('../servers/credentials.ts');
  const { Session } = await import('../servers/session.ts');
  const isOnlyNode = node !== undefined && !process.env.OS_AUTH_URL;
  const credentials = isOnlyNode ? undefined : await credentialsIn(process.env);
  const caFile = process.env.OS_CACERT || undefined;
  if (registration !== undefined && node === undefined)
    throw new Failure('invalid', 'bad-arguments', 'Only a node registers. Add --node');
  if (node !== undefined) {
    if (process.getuid?.() !== 0)
      throw new Failure('denied', 'needs-root', 'Mounting needs root privileges. Use sudo');
    const { ensurePackages, packagesFor } = await import('#common/system/packages');
    ensurePackages(packagesFor.csi, 'mounting volumes');
  }
  const stopped = Promise.race(['SIGTERM', 'SIGINT'].map((signal) => once(process, signal)));
  const driver = await startDriver({
    socket: resolve(socket.replace(/^unix:\/\//, '')),
    version,
    logIn: credentials && (() => Session.open(credentials, sessionOptions)),
    logInWith: (login) => Session.open({ ...login, caFile }, sessionOptions),
    node: node ? { name: node === true ? hostname() : node, fileSystem: fsType } : undefined,
    registration: registration && resolve(registration),
    clock: systemClock,
    log: createLogger({ level: 'info' }),
  });
  const refusal = await Promise.race([driver.refused, stopped.then(() => undefined)]);
  driver.close();
  if (refusal === undefined) return;
  throw new Failure('conflict', 'start-failed', `The kubelet refused the driver: ${refusal}`);
}
