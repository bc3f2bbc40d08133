/** Listeners, pools, members, health monitors, L7 policies and L7 rules. */
import Type from 'typebox';
import type { Caller, Route } from '#core/api';
import { type BalancerCore, route } from '../core.ts';
import { ensureValid } from '../failures.ts';
import { changeTree } from '../model/change.ts';
import { inputs } from '../model/editor.ts';
import { flag, text } from '../model/fields.ts';
import type { Kind } from '../model/tree.ts';
import { ruleOf } from '../policies.ts';
import {
  bodyBytesMax,
  type ChildResource,
  locate,
  locateInPath,
  partRoutes,
  rootOf,
} from './collection.ts';

const membersPath = '/lbaas/pools/:pool_id/members';

function partsOf(core: BalancerCore): ChildResource[] {
  const below =
    (...parents: readonly Kind[]): ChildResource['rootOf'] =>
    async (input) => {
      const kind = parents.find((one) => input[`${one}_id`]);
      ensureValid(kind, `Must provide ${parents.map((one) => `${one}_id`).join(' or ')}.`);
      return rootOf(await locate(core, kind, text(input[`${kind}_id`], `${kind}_id`)));
    };
  return [
    {
      kind: 'listener',
      path: '/lbaas/listeners',
      names: ['listener', 'listeners'],
      rootOf: below('loadbalancer'),
      create: (editor, input) => editor.addListener(input),
    },
    {
      kind: 'pool',
      path: '/lbaas/pools',
      names: ['pool', 'pools'],
      rootOf: below('loadbalancer', 'listener'),
      create: (editor, input) => editor.addPool(input),
    },
    {
      kind: 'member',
      path: membersPath,
      names: ['member', 'members'],
      parent: 'pool',
      rootOf: below('pool'),
      create: (editor, input) => editor.add('member', input),
    },
    {
      kind: 'healthmonitor',
      path: '/lbaas/healthmonitors',
      names: ['healthmonitor', 'healthmonitors'],
      rootOf: below('pool'),
      create: (editor, input) => editor.add('healthmonitor', input),
    },
    {
      kind: 'l7policy',
      path: '/lbaas/l7policies',
      names: ['l7policy', 'l7policies'],
      rootOf: below('listener'),
      create: (editor, input) => editor.addPolicy(input),
    },
    {
      kind: 'l7rule',
      path: '/lbaas/l7policies/:l7policy_id/rules',
      names: ['rule', 'rules'],
      parent: 'l7policy',
      rootOf: below('l7policy'),
      create: (editor, input) => editor.add('l7rule', input),
    },
  ];
}

export const childRoutes = (core: BalancerCore): Route<Caller>[] => [
  ...partsOf(core).flatMap((part) => partRoutes(core, part)),
  route.put(membersPath, {
    policy: ruleOf('member', 'put'),
    body: Type.Object({ members: Type.Array(Type.Object({})) }),
    bodyBytesMax,
    target: (request) => locateInPath(core, 'pool', request),
    handle: async (request) => {
      const row = await locateInPath(core, 'pool', request);
      const isAdditive = flag(false)(request.query.get('additive_only'), 'additive_only');
      const members = inputs(request.body.members, 'members');
      await changeTree(core, request, rootOf(row), (editor) =>
        editor.replaceMembers(editor.tree.get('pool', row.id), members, isAdditive),
      );
      return { status: 202 };
    },
  }),
];
