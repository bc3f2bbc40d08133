/** The key manager (Barbican). */
import { StoredKeys } from '#cloud/secret/stored-keys';
import { openSecrets } from '../secrets.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'key-manager'> = async ({ core, data, salt, context }) => {
  const store = { tables: data.tables, secret: salt, random: context.random };
  const keyCopies = new StoredKeys('volume-key', store);
  const masterKeys = data.objects.keys;
  const secrets = await openSecrets({ ...core, masterKeys, keyCopies }, context);
  return { provides: { ...secrets, keyCopies }, apis: { '/key-manager': secrets.service } };
};
