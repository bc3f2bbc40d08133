/** Authorization checks that `planted-holes.ts` removes, one at a time. */

export interface Hole {
  readonly name: string;
  readonly file: string;
  /** The part of the sweep that must detect it. */
  readonly in: readonly string[];
  readonly from: string;
  readonly to: string;
}

export const holes: readonly Hole[] = [
  {
    name: 'a reader may see the secrets of stacks',
    file: 'cloud/orchestration/resources/secret-masker.ts',
    in: ['orchestration'],
    from: "request.may('stacks:export',",
    to: "request.may('stacks:show',",
  },
  {
    name: 'a page without a project receives paths',
    file: 'core/dashboard/live.ts',
    in: ['orchestration'],
    from: 'else if (projectId === undefined) socket.send(hint);',
    to: 'else if (projectId === undefined) socket.send(whole);',
  },
  {
    name: "any user may create other users' keys",
    file: 'core/identity/policies.ts',
    in: ['identity'],
    from: "['ec2_create_credential', 'ec2_delete_credential'],",
    to: "['ec2_create_credential', 'ec2_delete_credential'], ''), ...named([],",
  },
  {
    name: 'a deleted application credential stays valid',
    file: 'core/identity/rules/context.ts',
    in: ['identity'],
    from: 'if (credential?.user_id !== context.user.id) return undefined;',
    to: 'if (credential?.user_id !== context.user.id) return context;',
  },
  {
    name: 'access rules are ignored',
    file: 'core/identity/rules/access-rules.ts',
    in: ['identity'],
    from: 'return request !== undefined && rules.some((rule) => covers(rule, request));',
    to: 'return true;',
  },
  {
    name: 'a network lookup ignores the owner',
    file: 'cloud/network/model/enforcement.ts',
    in: ['network'],
    from: 'throw notFound(resource.kind, id);\n  return { document',
    to: 'resource.kind;\n  return { document',
  },
  {
    name: "a subnet's pool can be changed",
    file: 'cloud/network/resources/subnets.ts',
    in: ['network'],
    from: 'subnetpool_id: optionalField(orNull(text(36)), { put: false }),',
    to: 'subnetpool_id: optionalField(orNull(text(36))),',
  },
  {
    name: 'the automatic topology skips its policy',
    file: 'cloud/network/resources/auto-topology.ts',
    in: ['network'],
    from: 'if (!actor.may(rule, { project_id: project }))',
    to: 'if (project === undefined)',
  },
  {
    name: 'any token may delete backups',
    file: 'core/volume/resources/backups/backups.ts',
    in: ['volume'],
    from: "policy: 'backup:delete'",
    to: "policy: 'any-token'",
  },
  {
    name: 'an image check is skipped',
    file: 'cloud/image/images/access.ts',
    in: ['image'],
    from: '  enforce(request, image, rule);\n  return image;',
    to: '  return image;',
  },
  {
    name: 'a policy for secrets omits the role',
    file: 'core/secret/policies.ts',
    in: ['key-manager'],
    from: "secret_project_member: 'role:member and rule:secret_project_match'",
    to: "secret_project_member: 'rule:secret_project_match'",
  },
  {
    name: 'bucket access ignores roles',
    file: 'proxy/access/caller.ts',
    in: ['objects'],
    from: 'return heldRole(caller.identity, operators);',
    to: "return 'member';",
  },
  {
    name: 'an empty container ACL admits all users',
    file: 'proxy/access/acl-grants.ts',
    in: ['objects'],
    from: 'const all = entriesOf(bucket.system, writes ? writeAclField : readAclField);',
    to: "const all = (bucket.system[writes ? writeAclField : readAclField] || '*:*').split(',');",
  },
  {
    name: 'any key may manage users',
    file: 'proxy/access/decide.ts',
    in: ['objects'],
    from: "if (bucket === undefined) return refuse('no-grant');",
    to: "if (bucket === undefined) return allow(byRule('own-credentials'));",
  },
];
