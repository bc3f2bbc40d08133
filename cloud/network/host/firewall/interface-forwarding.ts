/**
 * IPv4 forwarding for single interfaces. The global `ip_forward` would make the host a router for
 * all its networks, and could not be taken back, since other programs may have come to rely on it.
 */
import * as fs from 'node:fs';
import { ifThere } from '#common/if-there';
import { type RunOptions, run } from '../commands.ts';

export interface ForwardingPlan {
  /** The interfaces that forward only because Pileus needs it. */
  readonly enabled: readonly string[];
  /** The interfaces that forward by the operator's choice. */
  readonly others: readonly string[];
  apply(): Promise<void>;
}

/** `file` lists the enabled interfaces, so that a later process can disable them. */
export async function planForwarding(
  wanted: readonly string[],
  { file, ...options }: RunOptions & { readonly file: string },
): Promise<ForwardingPlan> {
  const listed = await run('ip', ['-4', 'netconf', 'show'], options);
  const on: string[] = listed.match(/\S+(?= forwarding on)/g) ?? [];
  const recorded: string[] = ifThere(() => fs.readFileSync(file, 'utf8'))?.match(/\S+/g) ?? [];
  const others = on.filter((name) => on.includes('all') || !recorded.includes(name));
  const enabled = wanted.filter((name) => !others.includes(name));
  const set = (name: string, value: 0 | 1) =>
    run('sh', ['-c', `echo ${value} >"/proc/sys/net/ipv4/conf/$0/forwarding"`, name], options);
  const apply = async () => {
    for (const name of on) if (![...others, ...wanted].includes(name)) await set(name, 0);
    if (String(enabled) !== String(recorded) || !fs.existsSync(file))
      fs.writeFileSync(file, enabled.join('\n'));
    for (const name of enabled) if (!on.includes(name)) await set(name, 1);
  };
  return { enabled, others, apply };
}
