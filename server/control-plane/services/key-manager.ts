/** The key manager (Barbican). */
import { StoredKeys } from '#core/secret/stored-keys';
import { openSecrets } from '../secrets.ts';
import { listKeyUsers } from '../volumes/key-users.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'key-manager'> = async ({
  core,
  data,
  masterKeys,
  services,
  context,
}) => {
  const store = { tables: data.tables, secret: masterKeys, random: context.random };
  const keyCopies = new StoredKeys('volume-key', store);
  const dataKeys = data.objects.keys;
  const keyUsers = (keyId: string) =>
    listKeyUsers(keyId, {
      volumes: data.gateway.volumes,
      identity: core.identity,
      images: services.find('image'),
    });
  const secrets = await openSecrets({ ...core, dataKeys, keyCopies, keyUsers }, context);
  return { provides: { ...secrets, keyCopies }, apis: { '/key-manager': secrets.service } };
};
