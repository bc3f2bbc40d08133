/** A node's ID is also the name of its exports. The prefix `mount-` makes them exclusive. */
import { hash } from 'node:crypto';

export function nodeIdOf(nodeName: string): string {
  const label = nodeName.replace(/\W/g, '-').slice(0, 40);
  return `mount-csi-${label}-${hash('sha256', nodeName).slice(0, 12)}`;
}

export const isNodeId = (text: string): boolean =>
  /^mount-csi-[\w-]{1,40}-[0-9a-f]{12}$/.test(text);
