/** Suricata as a detector. It sees mirrored frames only, and has no port to send from. */
import { createInterface } from 'node:readline';
import { Failure } from '#common';
import { configFolder, type FunctionKind, runFolder, type Sandbox } from '../kind.ts';
import { EveLog, eveFile } from './eve-log.ts';
import { PortMirror } from './port-mirror.ts';
import { DetectorSpec } from './shapes.ts';
import { rulesOf } from './suricata-rules.ts';

const socketName = 'command.sock';

const configuration = `%YAML 1.1
---
default-log-dir: ${runFolder}
default-rule-path: ${configFolder}
rule-files: [signatures.rules]
threshold-file: ${configFolder}/threshold.config
classification-file: /dev/null
reference-config-file: /dev/null
runmode: single
max-pending-packets: 64
stats: { enabled: no }
unix-command: { enabled: yes, filename: ${runFolder}/${socketName} }
logging:
  default-log-level: error
  outputs:
    - console: { enabled: yes }
outputs:
  - eve-log:
      enabled: yes
      filename: ${eveFile}
      ethernet: yes
      types:
        - alert: { metadata: no }
af-packet:
  - { interface: mon0, threads: 1, cluster-id: 1, checksum-checks: no, disable-promisc: yes,
      use-mmap: yes, tpacket-v3: yes, ring-size: 256, block-size: 131072 }
mpm-algo: ac
spm-algo: bm
detect: { profile: low }
defrag: { memcap: 4mb, hash-size: 512, trackers: 512, max-frags: 1024, prealloc: no }
flow: { memcap: 16mb, hash-size: 4096, prealloc: 256 }
host: { memcap: 4mb, hash-size: 512, prealloc: 64 }
ippair: { memcap: 4mb, hash-size: 512, prealloc: 64 }
stream:
  memcap: 16mb
  prealloc-sessions: 64
  checksum-validation: no
  # Inspects data when it arrives. Otherwise a short message waits for the end of its connection.
  inline: yes
  drop-invalid: no
  midstream: true
  async-oneside: true
  reassembly: { memcap: 32mb, depth: 1mb, segment-prealloc: 64 }
app-layer:
  protocols:
    http: { enabled: yes, memcap: 16mb }
`;

export const suricata: FunctionKind<typeof DetectorSpec> = {
  spec: DetectorSpec,
  feature: 'suricata',
  programs: ['suricata'],
  command: [
    'suricata',
    '-c',
    `${configFolder}/suricata.yaml`,
    '--af-packet',
    '--init-errors-fatal',
  ],
  capabilities: ['net_raw'],
  monitors: true,
  observeMs: 100,
  files: (spec) => ({
    'suricata.yaml': configuration,
    'signatures.rules': rulesOf(spec),
    'threshold.config':
      'threshold gen_id 0, sig_id 0, type limit, track by_src, count 20, seconds 60\n',
  }),
  drive: (sandbox) => {
    const mirror = new PortMirror(sandbox);
    const log = new EveLog(sandbox);
    return {
      apply: async (spec, before) => {
        const isChanged = before !== undefined && rulesOf(before) !== rulesOf(spec);
        await command(sandbox, isChanged ? 'reload-rules' : 'uptime');
        await mirror.ensure(spec.sources);
      },
      observe: async (spec) => {
        if (mirror.isDue) await mirror.ensure(spec.sources);
        return { state: {}, events: await log.read() };
      },
    };
  },
};

async function command(sandbox: Sandbox, name: string): Promise<void> {
  const socket = await sandbox.connect(socketName);
  try {
    const replies = createInterface({ input: socket })[Symbol.asyncIterator]();
    for (const request of [{ version: '0.2' }, { command: name }]) {
      socket.write(`${JSON.stringify(request)}\n`);
      const { value = 'no reply' } = await replies.next();
      if (!/"return": ?"OK"/.test(value))
        throw new Failure(
          'unreachable',
          'suricata-command',
          `Suricata failed to run ${name}: ${value}`,
        );
    }
  } finally {
    socket.destroy();
  }
}
