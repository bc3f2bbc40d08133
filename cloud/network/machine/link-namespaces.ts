/** Connects two compute hosts that one machine simulates in network namespaces. */
import { runTool } from '#common/system/tools';
import { ensureNamespace, hasDevice } from '../host/commands.ts';

const ip = (...args: string[]) => runTool(['ip', ...args]);

/** Creates the namespaces and the veth pair `up0`, `up1` between them, unless they exist. */
export async function linkNamespaces(one: string, two: string): Promise<void> {
  for (const namespace of [one, two])
    if (await ensureNamespace(namespace)) await ip('-n', namespace, 'link', 'set', 'lo', 'up');
  if (await hasDevice('up0', one)) return;
  await ip('link', 'add', 'up0', 'netns', one, 'type', 'veth', 'peer', 'name', 'up1', 'netns', two);
  await ip('netns', 'exec', one, 'ethtool', '-K', 'up0', 'tx', 'off');
  await ip('netns', 'exec', two, 'ethtool', '-K', 'up1', 'tx', 'off');
}
