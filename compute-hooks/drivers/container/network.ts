/** A container's interface is a passthru macvlan, so the container cannot harm the port. */
import { isIP } from 'node:net';
import { runTool } from '#common/system/tools';
import type { GuestPort, GuestSpec } from '../driver.ts';
import type { Container } from './layout.ts';

/** The interface is renamed last, so an interrupted attempt is recognized and replaced. */
const connectScript = `
inside() { nsenter --net="$namespace" ip "$@"; }
links=$(inside -o link show)
case $links in *": attaching@"*) inside link delete attaching;; *"alias $port"*) exit 0;; esac
number=0
while case $links in *": eth$number"[@:]*) true;; *) false;; esac; do number=$((number + 1)); done
ip link set "$peer" address "$mac" mtu "$mtu" up
ip link add link "$peer" name attaching netns "$namespace" type macvlan mode passthru
echo "link set attaching name eth$number alias $port up
$commands" | sed "s/DEVICE/eth$number/; s/METRIC/$((100 + number))/" | inside -batch -`;

export async function connectPort(container: Container, port: GuestPort): Promise<void> {
  const { addresses = [], routes = [] } = port.addressing ?? {};
  const isOwn = (nexthop: string): boolean =>
    addresses.some((one) => one.startsWith(`${nexthop}/`));
  const via = (nexthop: string): string =>
    isUnspecified(nexthop) || isOwn(nexthop) ? '' : `via ${nexthop} onlink`;
  const commands = [
    ...addresses
      .filter(isPrefix)
      .map(
        (address) =>
          `address replace ${address} dev DEVICE ${address.includes(':') ? 'nodad' : 'broadcast +'}`,
      ),
    ...[...routes, { destination: '169.254.169.254/32', nexthop: '0.0.0.0' }]
      .filter(({ destination, nexthop }) => isPrefix(destination) && isPrefix(nexthop))
      .map(
        ({ destination, nexthop }) =>
          `route replace ${destination} ${via(nexthop)} dev DEVICE metric METRIC`,
      ),
  ].join('\n');
  await runTool([...port.enter, 'sh', '-euc', connectScript], {
    env: {
      commands,
      namespace: container.path('net'),
      port: port.id,
      peer: port.tap,
      mac: port.macAddress,
      mtu: String(port.mtu),
    },
  });
}

const isPrefix = (text: string): boolean => /^[0-9a-f.:]+(\/\d+)?$/i.test(text);
const isUnspecified = (address: string): boolean => address === '0.0.0.0' || address === '::';

/** A port with a carrier counts as a running guest. The port or switch may be gone already. */
export async function disconnectPort({ enter, tap }: GuestPort): Promise<void> {
  const script = 'if "$@" ip link show dev "$0"; then "$@" ip link set "$0" down; fi';
  await runTool(['sh', '-c', script, tap, ...enter]);
}

/** The files of `/etc` that name the container and its DNS servers. */
export function networkFiles({ container, ports }: GuestSpec, defaultServers: readonly string[]) {
  const hostname = container?.hostname ?? 'localhost';
  const own = ports.flatMap(({ addressing }) => addressing?.dnsServers ?? []);
  const servers = [...new Set(own.length > 0 ? own : defaultServers)].filter(
    (one) => isIP(one) !== 0 && !isUnspecified(one),
  );
  const address = ports[0]?.addressing?.addresses[0]?.split('/')[0] ?? '127.0.1.1';
  return {
    hostname: `${hostname}\n`,
    hosts: `127.0.0.1 localhost\n::1 localhost\n${address} ${hostname}\n`,
    'resolv.conf': servers.map((server) => `nameserver ${server}\n`).join(''),
  };
}

export type NetworkFiles = ReturnType<typeof networkFiles>;
