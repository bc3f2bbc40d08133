/** Every page of the dashboard, by its address; what is new is named here. */
export const pages: readonly string[] = [
  ...['', 'servers', 'servers?new', 'volumes', 'networks', 'buckets', 'images', 'stacks'],
  ...['stacks?new', 'access', 'secrets', 'secrets?new', 'activity', 'alarms', 'usage', 'costs'],
  ...['health', 'hosts', 'projects', 'flavors', 'audit'],
];
