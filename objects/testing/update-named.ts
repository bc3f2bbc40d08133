import type { Container, ContainerChange } from '../containers/container-service.ts';
import type { ObjectService } from '../object-store.ts';

/** Changes whichever container has this name. */
export async function updateNamed(
  { containers }: Pick<ObjectService, 'containers'>,
  account: string,
  name: string,
  change: (present: Container) => ContainerChange,
): Promise<Container> {
  return await containers.update(await containers.open(account, name), change);
}
