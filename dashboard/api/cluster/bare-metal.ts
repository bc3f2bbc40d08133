/** Bare-metal nodes. */
import { Collection } from '../../live/collection.ts';
import { call } from '../http.ts';

const root = '/api/baremetal/v1';

export interface BareMetalNode {
  readonly id: string;
  readonly name: string;
  readonly provision_state: string;
  readonly target_provision_state: string | null;
  readonly power_state: string | null;
  readonly maintenance: boolean;
  readonly last_error: string | null;
  readonly resource_class: string | null;
  readonly instance_info: { readonly display_name?: string };
  readonly properties: Readonly<Record<string, unknown>>;
}

interface NodePage {
  readonly nodes: readonly (BareMetalNode & { readonly uuid: string })[];
  readonly next?: string;
}

export const bareMetalNodes = new Collection<BareMetalNode>(async () => {
  const all: BareMetalNode[] = [];
  for (let query: string | undefined = ''; query !== undefined;) {
    const { nodes, next }: NodePage = await call<NodePage>(`${root}/nodes/detail${query}`);
    all.push(...nodes.map((node) => ({ ...node, id: node.uuid, name: node.name || node.uuid })));
    query = next && new URL(next).search;
  }
  return all;
});

export async function provisionNode(id: string, target: string): Promise<void> {
  await call(`${root}/nodes/${id}/states/provision`, { method: 'PUT', body: { target } });
  bareMetalNodes.touch();
}

export async function setNodeMaintenance(id: string, isOn: boolean): Promise<void> {
  await call(
    `${root}/nodes/${id}/maintenance`,
    isOn ? { method: 'PUT', body: {} } : { method: 'DELETE' },
  );
  bareMetalNodes.touch();
}
