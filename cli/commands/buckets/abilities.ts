/** Words for what the cloud's decision on access allows a user in a bucket. */

const usual = new Map([
  ['', 'no access'],
  ['list, read', 'read-only'],
  ['list, read, write, delete', 'read and write'],
]);

/** A cloud of the previous release does not say what the user can do. */
export function withAbilities(name: string, can: readonly string[] | undefined): string {
  const listed = can?.join(', ');
  return listed === undefined ? name : `${name} (${usual.get(listed) ?? listed})`;
}
