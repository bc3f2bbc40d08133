/**
 * A node's ID is also the name of its exports. Kubernetes has stored the ID, so its form is fixed.
 */
import { hash } from 'node:crypto';

export function nodeIdOf(nodeName: string): string {
  const label = nodeName.replace(/\W/g, '-').slice(0, 40);
  return `mount-csi-${label}-${hash('sha256', nodeName).slice(0, 12)}`;
}

export const isNodeId = (text: string): boolean =>
  /^mount-csi-[\w-]{1,40}-[0-9a-f]{12}$/.test(text);

/** The beginning of the node's name. */
export const nodeLabelOf = (id: string): string => id.slice('mount-csi-'.length, -13);
