/** Runs and configures a private tgtd, which dies with this process. */

import { once } from 'node:events';
import { createServer, isIPv6 } from 'node:net';
import { basename, join } from 'node:path';
import { Failure, systemClock, systemNet } from '#common';
import { Cgroup } from '#common/confinement/cgroups';
import { startDaemon, stopDaemon } from '#common/system/daemon';
import { findProcess, signalProcess } from '#common/system/processes';
import { runScript, toolEnvironment } from '#common/system/tools';
import { createAccount } from './tgt-account.ts';

export interface Portal {
  readonly host: string;
  readonly port: number;
}

export interface TargetName {
  readonly tid: number;
  readonly iqn: string;
  readonly username: string;
}

export interface LogicalUnit {
  readonly path: string;
  readonly password: string;
  /** Initiators recognize a disk by it, whatever its target. */
  readonly serial: string;
  readonly readOnly: boolean;
}

export const lun = 1;
export const segmentBytesMax = 262_144;
const exitMs = 10_000;
/** For all targets. Each has 8 threads, and each session queues up to 128 commands. */
const limits = { memoryBytes: 4 * 2 ** 30, cpus: 8, tasks: 4_096 } as const;

const prelude = `
admin() { tgtadm --lld iscsi "$@"; }
state() { value=$1; shift; admin --op update "$@" --value $value; }
exists() { admin --op show --mode target --tid $tid >/dev/null 2>&1; }
retry() { for attempt in $(seq 200); do "$@" 2>/dev/null && return; sleep 0.05; done; "$@"; }
`;

/**
 * Discovery lists only targets that admit the initiator's address. Initiators retry a target that
 * is offline, and give up on one that does not exist.
 */
const define = `
admin --op new --mode target --tid $tid --targetname "$iqn"
state offline --mode target --tid $tid --name state
admin --op bind --mode target --tid $tid --initiator-address ALL
`;

const remove = `
! exists || retry admin --op delete --mode target --force --tid $tid
! admin --op show --mode account | grep -q "$username" || admin --op delete --mode account --user "$username"
`;

/** Direct I/O keeps any cache out of the path. Logins are admitted only once CHAP is set. */
const serve = `
admin --op new --mode logicalunit --tid $tid --lun ${lun} --bstype rdwr --bsoflags direct --backing-store "$path"
admin --op update --mode logicalunit --tid $tid --lun ${lun} \\
  --params "vendor_id=PILEUS,product_id=VOLUME,scsi_id=$serial,scsi_sn=$serial,thin_provisioning=1,readonly=$readOnly"
for name in MaxRecvDataSegmentLength MaxXmitDataSegmentLength FirstBurstLength; do state ${segmentBytesMax} --mode target --tid $tid --name $name; done
admin --op bind --mode account --tid $tid --user "$username"
state ready --mode target --tid $tid --name state`;

export class Tgt {
  private readonly control: string;
  private readonly pidFile: string;
  private readonly cgroup: Cgroup;

  constructor(folder: string) {
    this.control = join(folder, 'control');
    this.pidFile = join(folder, 'tgtd');
    this.cgroup = new Cgroup('helpers', `tgtd-${basename(folder)}`);
  }

  get isRunning(): boolean {
    return findProcess(this.pidFile) !== undefined;
  }

  /** Returns the bound portal, for port 0. The targets are offline until they are served. */
  async start({ host, port }: Portal, targets: readonly TargetName[]): Promise<Portal> {
    // tgtd keeps running when it cannot listen.
    const probe = createServer((socket) => socket.destroy());
    await systemNet.listen(probe, { host, port });
    await new Promise((resolve) => probe.close(resolve));
    const portal = `portal=${isIPv6(host) ? `[${host}]` : host}:${port}`;
    const command = ['tgtd', '--foreground', '--nr_iothreads', '8', '--iscsi', portal];
    const child = startDaemon([...this.cgroup.ensure(limits), ...command], {
      pidFile: this.pidFile,
      env: { ...toolEnvironment, ...this.variables({}) },
      diesWithParent: true,
    });
    await once(child, 'spawn');
    const all = targets.map(({ tid, iqn }) => `${tid} ${iqn}\n`).join('');
    await this.run(
      `retry admin --op show --mode system >/dev/null\nprintf %s "$all" | while read -r tid iqn; do ${define} done`,
      { all },
    );
    const portals = await runScript(`${prelude}admin --op show --mode portal`, {
      env: this.variables({}),
    });
    return { host, port: Number(/:(\d+),/.exec(portals)?.[1]) };
  }

  define(target: TargetName): Promise<void> {
    return this.run(`! exists || exit 0${define}`, target);
  }

  async serve(target: TargetName, { password, ...unit }: LogicalUnit): Promise<void> {
    // tgtd appends its control port to the path.
    await createAccount(`${this.control}.0`, { username: target.username, password });
    await this.run(serve, { ...target, ...unit, readOnly: Number(unit.readOnly) });
  }

  /** Ends the target's sessions. Commands blocked on the volume stay until its file closes. */
  disconnect(target: TargetName): Promise<void> {
    const script = `exists || exit 0
      state offline --mode target --tid $tid --name state
      for sid in $(admin --op show --mode connection --tid $tid | sed -n 's/^Session: //p'); do
        cid=$(admin --op show --mode connection --tid $tid | sed -n "/^Session: $sid$/{n;s/.*: //p}")
        [ -z "$cid" ] || admin --op delete --mode connection --tid $tid --sid $sid --cid $cid
      done`;
    return this.run(script, target);
  }

  /** Leaves the target offline, without a logical unit. */
  reset(target: TargetName): Promise<void> {
    return this.run(remove + define, target);
  }

  remove(target: TargetName): Promise<void> {
    return this.run(remove, target);
  }

  kill(): void {
    signalProcess(this.pidFile, 'SIGKILL');
  }

  async exited(): Promise<void> {
    if (await stopDaemon(this.pidFile, { clock: systemClock, killMs: exitMs }))
      return await this.cgroup.remove(systemClock);
    const message = 'tgtd did not exit after SIGKILL. Check the machine for blocked I/O';
    throw new Failure('busy', 'tgtd-stuck', message);
  }

  private variables(values: object): Record<string, string> {
    const texts = Object.entries(values).map(([name, value]) => [name, String(value)]);
    return { ...Object.fromEntries(texts), TGT_IPC_SOCKET: this.control };
  }

  private async run(script: string, values: object): Promise<void> {
    await runScript(prelude + script, { env: this.variables(values) });
  }
}
