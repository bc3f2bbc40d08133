/** HAProxy as a network function: a master process, and a new worker for each configuration. */
import { configFolder, type FunctionKind, runFolder } from '../kind.ts';
import { adminSocket, digestOf, ProxyDriver, stateFile } from './driver.ts';
import { ProxySpec } from './messages.ts';

const connectionsMax = 20_000;
/** An old worker keeps its connections through this many reloads. */
const oldWorkersMax = 50;

const globalSection = (spec: ProxySpec): string => `global
  description ${digestOf(spec)}
  stats socket ${runFolder}/${adminSocket} level admin
  server-state-file ${runFolder}/${stateFile}
  localpeer local
  nbthread 1
  maxconn ${connectionsMax}
  no strict-limits
  mworker-max-reloads ${oldWorkersMax}
  tune.ssl.cachesize 2000
  tune.ssl.default-dh-param 2048

peers reload
  peer local unix@${runFolder}/peer.sock
`;

const command = ['haproxy', '-C', configFolder, '-f', 'global.cfg', '-f', 'proxies.cfg'];

export const haproxy: FunctionKind<typeof ProxySpec> = {
  spec: ProxySpec,
  feature: 'balancers',
  programs: ['haproxy', 'ping'],
  command: [...command, '-W', '-db'],
  check: [...command, '-c'],
  // For ping, and to bind to a device.
  capabilities: ['net_raw'],
  files: (spec) => ({ ...spec.files, 'global.cfg': globalSection(spec) }),
  drive: (sandbox) => new ProxyDriver(sandbox),
};
