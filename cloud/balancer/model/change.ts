/**
 * Every change of a balancer, in one transaction that no earlier change can block:
 *
 *  1. read the tree, edit it and validate it;
 *  2. declare its forwarding to the network, which converges on the newest declaration;
 *  3. write the changed rows, the quota, the usage record and the events.
 *
 * Certificates are costly to parse, so they are read before it, and only after a dry run.
 */

import type { Tenant } from '#cloud/network';
import { callerOf } from '#core/api';
import { endUsage, setUsage } from '#core/usage';
import {
  fetchCertificates,
  namesCertificates,
  syncCertificates,
} from '../certificates/references.ts';
import type { BalancerCore, Request, Tx } from '../core.ts';
import { notFound } from '../failures.ts';
import { declareForwarding, removeForwarding } from '../forwarding/declaration.ts';
import { Editor } from './editor.ts';
import { readRows, treeOf, writeTree } from './store.ts';
import { kinds, type Tree } from './tree.ts';
import { validate } from './validation.ts';

export type BalancerRef = Pick<Tree, 'id' | 'projectId'>;

/** Octavia's administrator role gives no rights over networks. */
export const tenantFor = (request: Request, { projectId }: BalancerRef): Tenant => ({
  projectId,
  isAdmin: callerOf(request).credentials.roles.includes('admin'),
});

type Edit<T> = (editor: Editor, tx: Tx) => T | Promise<T>;

export async function changeTree<T>(
  core: BalancerCore,
  request: Request,
  root: BalancerRef,
  edit: Edit<T>,
): Promise<T> {
  const { quotas, emit } = core.cloud;
  if (namesCertificates(request)) await dryRun(core, request, root, edit);
  const certificates = await fetchCertificates(core, request);
  return await core.change(async (tx) => {
    const { rows, tree, result, nowUs } = await editTree(core, tx, { request, root, edit });
    if (Object.values(tree.objects).every(({ size }) => size === 0)) await release(core, tx, tree);
    else {
      validate(tree);
      syncCertificates(tree, certificates);
      await apply(core, tx, tree);
    }
    const origin = {
      projectId: root.projectId,
      userId: callerOf(request).userId,
      requestId: request.requestId,
    };
    for (const { kind, id, verb } of await writeTree(tx, tree, { rows, nowUs }))
      if (kind !== 'certificate')
        await emit(tx, {
          ...origin,
          type: `octavia.${kind}.${verb}.end`,
          resource: { type: kind, id },
        });
    return result;
  }, quotas.lockOf(root.projectId));
}

async function editTree<T>(
  core: BalancerCore,
  tx: Tx,
  { request, root, edit }: { request: Request; root: BalancerRef; edit: Edit<T> },
) {
  const rows = await readRows(tx, root.id);
  const tree = treeOf(root, rows);
  const knownSubnets = subnetsOf(tree);
  let nowUs = core.nowUs();
  // Distinct times keep the objects of one request in their order.
  const stamp = () => ({ id: core.newId(), createdAtUs: ++nowUs, updatedAtUs: nowUs });
  const result = await edit(new Editor(tree, stamp), tx);
  for (const id of subnetsOf(tree))
    if (
      !knownSubnets.has(id) &&
      !(await core.cloud.networks.balancing.findSubnet(tx, id, tenantFor(request, root)))
    )
      throw notFound('Subnet', id);
  return { rows, tree, result, nowUs };
}

/** Fails if the change is invalid or above the quota. Its transaction is always rolled back. */
async function dryRun(
  core: BalancerCore,
  request: Request,
  root: BalancerRef,
  edit: Edit<unknown>,
): Promise<void> {
  const passed = new Error('The dry run has passed');
  try {
    await core.change(async (tx) => {
      const { tree } = await editTree(core, tx, { request, root, edit });
      validate(tree);
      await reserveQuota(core, tx, tree);
      throw passed;
    }, core.cloud.quotas.lockOf(root.projectId));
  } catch (error) {
    if (error !== passed) throw error;
  }
}

const subnetsOf = (tree: Tree): Set<string> =>
  new Set(tree.all('member').flatMap((one) => one.subnet_id ?? []));

async function reserveQuota(core: BalancerCore, tx: Tx, { id, projectId, objects }: Tree) {
  const amounts = Object.fromEntries(kinds.map((kind) => [`balancer.${kind}`, objects[kind].size]));
  await core.cloud.quotas.reserve(tx, { scope: projectId, holder: id }, amounts);
}

async function apply(core: BalancerCore, tx: Tx, tree: Tree): Promise<void> {
  const { id, projectId, objects } = tree;
  await reserveQuota(core, tx, tree);
  const proxied = await declareForwarding(core, tx, tree);
  const facts = { proxied, listeners: objects.listener.size };
  await setUsage(tx, { kind: 'load-balancer', id, projectId }, facts, core.nowUs());
}

async function release(core: BalancerCore, tx: Tx, { id }: Tree): Promise<void> {
  await removeForwarding(core, tx, id);
  await core.cloud.quotas.release(tx, id);
  await endUsage(tx, { kind: 'load-balancer', id }, core.nowUs());
}
