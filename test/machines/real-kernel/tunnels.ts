/** Runs on the emulated machine: two hosts ping over Geneve, with both datapaths. */
import { systemClock as clock, systemRandom } from '#common';
import { OvnCentral } from '../../../cloud/network/host/central.ts';
import { attach } from '../../../cloud/network/host/host-network.ts';
import { HostSwitch } from '../../../cloud/network/host/switch.ts';
import { sh } from '../../../cloud/network/testing/lab.ts';

const central = new OvnCentral('/run/tunnels/c', clock, systemRandom);
const nbctl = (commands: string) =>
  sh(`ovn-nbctl --db=unix:${central.socket} --timeout=60 ${commands}`);

async function startHost(number: number, userspace: boolean): Promise<HostSwitch> {
  const tag = `host${number}`;
  const host = new HostSwitch({
    folder: `/run/tunnels/${tag}`,
    hostname: tag,
    tag,
    central: central.southSocket,
    clock,
    userspace,
    namespace: `pn-${tag}`,
    ownNamespace: true,
    uplink: {
      bridge: 'pb-test',
      device: 'uplink',
      address: `10.255.0.${number}`,
      prefixLength: 24,
    },
  });
  await host.ensure();
  const guest = `guest${number}-${host.datapath}`;
  const macAddress = `02:00:00:00:00:0${number}`;
  sh(`set -e; ip netns add ${guest}
    ip -n pn-${tag} link add port up type veth peer name eth0 address ${macAddress} netns ${guest}
    ip -n ${guest} address add 10.1.0.${number}/24 dev eth0; ip -n ${guest} link set eth0 up`);
  await attach(host, 'port', { id: tag, macAddress, deviceId: guest });
  nbctl(
    `--wait=hv --may-exist lsp-add net ${tag} -- lsp-set-addresses ${tag} '${macAddress} 10.1.0.${number}'`,
  );
  return host;
}

await central.ensure();
nbctl('ls-add net');
const first = await startHost(1, false);
for (const userspace of [true, false]) {
  const second = await startHost(2, userspace);
  sh('ip netns exec guest1-system ping -c 1 -w 90 10.1.0.2');
  process.stdout.write(`${first.datapath} reaches ${second.datapath}\n`);
  await second.stop();
}
await first.stop();
await central.stop();
