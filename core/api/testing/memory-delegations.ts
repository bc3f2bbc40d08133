/** In-memory delegations of test users. `admin` without its role becomes `admin as member`. */

const lowered = ' as member';
const prefix = 'by user-';

const nameOf = (delegation: string) => delegation.slice(prefix.length).replace(lowered, '');
const isAdmin = (delegation: string) => delegation === `${prefix}admin`;
const asMember = (delegation: string) => (isAdmin(delegation) ? delegation + lowered : delegation);

export function memoryDelegations() {
  const ended = new Set<string>();
  return {
    ended,
    delegate: async (token: string) => prefix + token,
    tokenOf: async (delegation: string) =>
      ended.has(nameOf(delegation)) ? undefined : delegation.slice(prefix.length),
    limitDelegation: (delegation: string, bound: string) =>
      isAdmin(bound) ? delegation : asMember(delegation),
    memberDelegation: asMember,
    userOfDelegation: (delegation: string) => `user-${nameOf(delegation)}`,
  };
}

export type MemoryDelegations = ReturnType<typeof memoryDelegations>;
