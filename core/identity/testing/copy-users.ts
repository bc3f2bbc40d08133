/** Users whose credentials are checked against the copy of identity. */
import type { Planes } from './planes.ts';

export async function userIn({ cloud: { identity } }: Planes, name: string) {
  const created = await identity.createUser({ project: name, name, password: name, s3: true });
  const issued = await identity.authenticatePassword(`${name}:${name}`, name);
  const { accessKey = '', secretKey = '' } = created.s3 ?? {};
  return { ...created, accessKey, secretKey, token: String(issued?.token) };
}

export const accepts = async ({ follower }: Planes, user: { accessKey: string; token: string }) => [
  (await follower.s3Secret(user.accessKey)) !== undefined,
  (await follower.validateToken(user.token)) !== undefined,
];
