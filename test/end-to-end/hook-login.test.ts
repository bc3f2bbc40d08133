/** The login of libvirt's hook is replaced while a volume is open. No guest runs. */
// @covers cli/commands/volume/libvirt
// @needs root namespaces libvirt qemu-utils
import { afterAll, beforeAll, expect, test } from 'vitest';
import { launcher, runOk, TestCloud } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import { CredentialMaker, password } from './credential-kinds.ts';

let cloud: TestCloud;
beforeAll(async () => {
  cloud = await TestCloud.start('hook-login', 'cloud: {partPower: 4}', ['--only', 'storage']);
});
afterAll(() => cloud?.remove());

const script = `
for path in /run /etc/libvirt /etc/apparmor.d /var/lib/libvirt; do
  [ ! -d $path ] || mount -t tmpfs tmpfs $path
done
mkdir -p /var/lib/libvirt/qemu
socket=/run/pileus-libvirt/$VOLUME/link
use() {
  export OS_APPLICATION_CREDENTIAL_ID=$1 OS_APPLICATION_CREDENTIAL_SECRET=$2
  "$PILEUS" volume hook install
}
use $FIRST
printf "    <disk type='network'><host socket='$socket'/>\\n    </disk>\\n" | "$PILEUS" volume hook run db prepare
use $SECOND
curl -fsS -X DELETE -H "x-auth-token: $TOKEN" "$FORMER"
sleep 2
timeout 60 qemu-io -f raw -c 'write 0 4k' -c flush "nbd+unix:///?socket=$socket"`;

test("a guest keeps its disk when the hook's former credential is deleted", async () => {
  const fields = { name: 'kvm', project: 'kvm', password, role: 'member' };
  const user = await new LoopbackMember(cloud).call('user-create', fields);
  const ids = { userId: user.id, projectId: user.project_id };
  const maker = new CredentialMaker(cloud.info, ids);
  const login = await maker.logIn(ids);
  const path = `/users/${user.id}/application_credentials`;
  const create = async (name: string) =>
    (await maker.must(login, 'POST', `/v3${path}`, { application_credential: { name } }))
      .application_credential;
  const [first, second] = [await create('first'), await create('second')];
  const { identity } = cloud.info.endpoints;
  const variables = {
    ...{ OS_AUTH_URL: identity, OS_AUTH_TYPE: 'v3applicationcredential', PILEUS: launcher },
    ...{ FIRST: `${first.id} ${first.secret}`, SECOND: `${second.id} ${second.secret}` },
    ...{ TOKEN: login.token, FORMER: `${identity}${path}/${first.id}` },
    VOLUME: await maker.volume(login),
  };
  const said = await runOk('env', [
    ...Object.entries(variables).map(([name, value]) => `${name}=${value}`),
    ...['unshare', '--mount-proc', '--pid', '--fork', 'sh', '-ec', script],
  ]);
  expect(said).toContain('wrote 4096/4096');
  expect(said).toContain(`application credential delete ${first.id}`);
});
