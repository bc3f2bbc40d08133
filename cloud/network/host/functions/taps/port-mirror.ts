/** An Open vSwitch mirror to a function's monitor device. Replugged ports are reselected. */
import { join } from 'node:path';
import { Failure } from '#common';
import { tapOf } from '../../names.ts';
import type { Sandbox } from '../kind.ts';
import type { Sources } from './shapes.ts';

/** Open vSwitch ignores further mirrors of a bridge. */
const mirrorsMax = 32;
const refreshMs = 2_000;

export class PortMirror {
  private readonly sandbox: Sandbox;
  private dueMs = 0;

  constructor(sandbox: Sandbox) {
    this.sandbox = sandbox;
  }

  get isDue(): boolean {
    return this.sandbox.clock.monotonicMs() >= this.dueMs;
  }

  /** Returns the names of the switch's ports. */
  async ensure(sources: Sources): Promise<ReadonlySet<string>> {
    const { host, clock, monitorDevice } = this.sandbox;
    const { ports, mirrors } = await this.read();
    const selected = (except: string): string[] => {
      const matching = sources.filter(({ direction }) => direction !== except);
      return [...new Set(matching.flatMap(({ portId }) => ports.get(tapOf(portId)) ?? []))].sort();
    };
    const output = ports.get(monitorDevice);
    const [sent, received] = [selected('IN').join(' '), selected('OUT').join(' ')];
    const own = mirrors.find((one) => one.output === output);
    if (own?.sent !== sent || own.received !== received) {
      // The mirror of a deleted function has lost its output port.
      const stale = mirrors.filter((one) => one === own || one.output === '');
      if (mirrors.length - stale.length >= mirrorsMax)
        throw new Failure(
          'busy',
          'mirrors-exhausted',
          `The host already mirrors for ${mirrorsMax} tap services: delete one, or migrate the server`,
        );
      const bridge = ['Bridge', host.names.integration, 'mirrors'];
      const columns = [
        `name=${monitorDevice}`,
        `output_port=${output}`,
        `select_src_port=[${sent}]`,
        `select_dst_port=[${received}]`,
      ];
      await host.configure(
        ...stale.map(({ id }) => ['remove', ...bridge, id]),
        ['--', '--id=@mirror', 'create', 'Mirror', ...columns],
        ['add', ...bridge, '@mirror'],
      );
      // Open vSwitch 3.1 keeps cached flows when a mirror changes, until any table changes.
      await changeFlow(
        this.sandbox,
        'add-flow',
        'table=250,priority=0,hard_timeout=1,actions=drop',
      );
    }
    this.dueMs = clock.monotonicMs() + refreshMs;
    return new Set(ports.keys());
  }

  private async read() {
    const listed = await this.sandbox.host.configure(
      ['--format=csv', '--data=bare', '--no-headings', '--columns=_uuid,name', 'list', 'Port'],
      ['--columns=_uuid,output_port,select_src_port,select_dst_port', 'list', 'Mirror'],
    );
    const rows = listed.split('\n').map((line) => line.split(','));
    return {
      ports: new Map(
        rows.filter((row) => row.length === 2).map(([id = '', name = '']) => [name, id]),
      ),
      mirrors: rows
        .filter((row) => row.length === 4)
        .map(([id = '', output, sent = '', received = '']) => ({ id, output, sent, received })),
    };
  }
}

export function changeFlow(
  { host }: Sandbox,
  verb: 'add-flow' | 'del-flows',
  flow: string,
): Promise<string> {
  const bridge = `unix:${join(host.options.folder, `${host.names.integration}.mgmt`)}`;
  return host.tool('ovs-ofctl', '-O', 'OpenFlow14', '--strict', verb, bridge, flow);
}
