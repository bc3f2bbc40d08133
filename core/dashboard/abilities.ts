/** What the dashboard offers a user, decided by the same rules that decide the requests. */

/** The policy rule that stands for each kind of work, with its service. */
const rules = {
  volumes: ['volume', 'volume:create'],
  servers: ['compute', 'os_compute_api:servers:create'],
  'server-logs': ['compute', 'os_compute_api:os-console-output'],
  images: ['image', 'add_image'],
  stacks: ['orchestration', 'stacks:create'],
  networks: ['network', 'create_network'],
  balancers: ['balancer', 'os_load-balancer_api:loadbalancer:post'],
  secrets: ['secret', 'secrets:get'],
  alarms: ['alarm', 'telemetry:create_alarm'],
  budgets: ['billing', 'budget:set'],
  operations: ['control', 'operation:cancel'],
} as const;

/** The rules that a user passes, by service. A service that the cloud does not run is absent. */
export type HeldRules = Readonly<Record<string, readonly string[] | undefined>>;

interface Holder {
  readonly roles: readonly string[];
  readonly held: HeldRules;
}

/** The object store has no policy rules. `objectRoles` may write to it, and are in lower case. */
export function deniedAbilities({ roles, held }: Holder, objectRoles: readonly string[]): string[] {
  const writesObjects = roles.some((role) => objectRoles.includes(role.toLowerCase()));
  return [
    ...(writesObjects ? [] : ['buckets']),
    ...Object.entries(rules)
      .filter(([, [service, rule]]) => held[service]?.includes(rule) === false)
      .map(([ability]) => ability),
  ];
}
