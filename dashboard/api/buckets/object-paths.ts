/** Where the object store has the project's containers and objects. */
import { own } from '../session.ts';

export const root = () => `/api/object-store/v1/AUTH_${own('project')}`;

export const pathOf = (container: string, name = ''): string =>
  [container, ...(name === '' ? [] : name.split('/'))].map(encodeURIComponent).join('/');
