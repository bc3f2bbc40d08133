/** People by the names that somebody typed. */
import { people, type User } from '../../api/identity.ts';
import { p } from '../../i18n/pages.ts';

export async function usersNamed(names: readonly string[]): Promise<readonly User[]> {
  const all = await people.get();
  return names.map((name) => {
    const found = all.find((person) => person.name === name);
    if (found === undefined) throw new Error(p.identity.unknown(name));
    return found;
  });
}
