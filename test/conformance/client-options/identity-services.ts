/** `openstack …` on services, endpoints, credentials, limits, trusts and federation. */
import { done, has, lists, listsBy, prints, type Step } from './steps.ts';

export const services: readonly Step[] = [
  has('region create r1 --description d', { region: 'r1', description: 'd' }),
  has('region create r2 --parent-region r1', { parent_region: 'r1' }),
  listsBy('Region', 'region list --parent-region r1', 'r2'),
  ...done('region set r2 --description e --parent-region RegionOne'),
  has('region show r2', { description: 'e', parent_region: 'RegionOne' }),
  has('service create tea --name t1 --description d --enable', { enabled: true }, 'service'),
  has('service create coffee --disable', { enabled: false }, 'coffee'),
  ...done('service set t1 --type milk --name t2 --description e --disable'),
  has('service show t2', { type: 'milk', description: 'e', enabled: false }),
  ...done('service set t2 --enable'),
  prints('service list --long -f value -c Description', /^e$/m),
  has(
    'endpoint create t2 public http://127.0.0.1:1/a --region r1 --enable',
    { enabled: true },
    'endpoint',
  ),
  has('endpoint create t2 admin http://127.0.0.1:1/b --disable', { enabled: false }, 'other'),
  listsBy('ID', 'endpoint list --service t2 --interface public --region r1', '$endpoint'),
  ...done(
    'endpoint set $endpoint --region r2 --interface internal --url http://127.0.0.1:1/c --service coffee --disable',
    'endpoint set $endpoint --enable',
  ),
  has('endpoint show $endpoint', {
    region: 'r2',
    interface: 'internal',
    url: 'http://127.0.0.1:1/c',
    enabled: true,
    service_type: 'coffee',
  }),
  ...done('endpoint add project $endpoint friends --project-domain Default'),
  listsBy('ID', 'endpoint list --project friends --project-domain Default', '$endpoint'),
  ...done('endpoint remove project $endpoint friends --project-domain Default'),
  has('endpoint group create eg $files/filters.json --description d', { name: 'eg' }, 'eg'),
  ...done(
    'endpoint group set eg --name eh --filters $files/filters.json --description e',
    'endpoint group add project eh friends --project-domain Default',
  ),
  has('endpoint group show eh', { description: 'e', filters: { interface: 'public' } }),
  lists('endpoint group list --project friends --domain Default', 'eh'),
  prints('endpoint group list --endpointgroup eh -f value', /friends|\$friends/),
  prints('endpoint list --endpoint eh -f value', /./),
  ...done(
    'endpoint group remove project eh friends --project-domain Default',
    'endpoint group delete eh',
    'endpoint delete $endpoint $other',
  ),
  prints('catalog show identity -f value -c name', /keystone/),
  prints('catalog list -f value -c Type', /identity/),

  has(
    'registered limit create --description d --region r1 --service t2 --default-limit 5 cups',
    { default_limit: 5, region_id: 'r1', resource_name: 'cups' },
    'registered',
  ),
  listsBy(
    'ID',
    'registered limit list --service t2 --resource-name cups --region r1',
    '$registered',
  ),
  has(
    'registered limit set $registered --service coffee --resource-name mugs --default-limit 6 --description e --region r2',
    { default_limit: 6, resource_name: 'mugs', region_id: 'r2', description: 'e' },
  ),
  has('registered limit show $registered', { service_id: '$coffee' }),
  has(
    'limit create --description d --region r2 --project friends --service coffee --resource-limit 7 mugs',
    { resource_limit: 7, project_id: '$friends' },
    'limit',
  ),
  listsBy(
    'ID',
    'limit list --service coffee --resource-name mugs --region r2 --project friends',
    '$limit',
  ),
  has('limit set $limit --description e --resource-limit 8', { resource_limit: 8 }),
  has('limit show $limit', { description: 'e' }),
  ...done('limit delete $limit', 'registered limit delete $registered'),
  ...done('service delete t2 coffee', 'region delete r2 r1'),

  has('policy create --type application/json $files/text', { rules: 'hello' }, 'policy'),
  ...done('policy set $policy --type text/plain --rules $files/script'),
  has('policy show $policy', { type: 'text/plain' }),
  listsBy('ID', 'policy list --long', '$policy'),
  ...done('policy delete $policy'),
];

export const credentials: readonly Step[] = [
  // The password that the other steps use must not change.
  prints(
    'user password set --password x --original-password wrong',
    /401|[Ii]ncorrect|does not match/,
  ),
  has('credential create keeper data --type cert --project friends', { type: 'cert' }, 'blob'),
  listsBy('ID', 'credential list --user keeper --user-domain Default --type cert', '$blob'),
  ...done('credential set $blob --user keeper --type other --data more --project rivals'),
  has('credential show $blob', { blob: 'more', type: 'other', project_id: '$rivals' }),
  ...done('credential delete $blob'),
  prints(
    'ec2 credentials create --project friends --user keeper --user-domain Default --project-domain Default -f value -c access',
    /^(\S+)$/,
    'access',
  ),
  listsBy('Access', 'ec2 credentials list --user keeper --user-domain Default', '$access'),
  has('ec2 credentials show $access --user keeper --user-domain Default', { access: '$access' }),
  ...done('ec2 credentials delete $access --user keeper --user-domain Default'),
  has(
    'application credential create ac --secret s1 --role member --expiration 2099-01-01T00:00:00 --description d --unrestricted --access-rules $files/rules.json',
    {
      unrestricted: true,
      roles: 'member',
      description: 'd',
      expires_at: '2099-01-01T00:00:00.000000',
    },
  ),
  has('application credential create ad --restricted', { unrestricted: false }),
  lists('application credential list --user admin --user-domain Default', 'ac', 'ad'),
  has('application credential show ac', { description: 'd' }),
  prints('access rule list --user admin --user-domain Default -f value -c ID', /^(\S+)$/, 'rule'),
  has('access rule show $rule', { method: 'GET', service: 'compute' }),
  ...done('application credential delete ac ad', 'access rule delete $rule'),
  prints('trust create admin keeper --project friends --role member', /Could not find role/),
  has(
    'trust create admin keeper --project admin --role member --impersonate --expiration 2099-01-01T00:00:00 --project-domain Default --trustor-domain Default --trustee-domain Default',
    { impersonation: true, deleted_at: null },
    'trust',
  ),
  listsBy('ID', 'trust list', '$trust'),
  has('trust show $trust', { expires_at: '2099-01-01T00:00:00.000000Z' }),
  ...done('trust delete $trust'),

  has('consumer create --description d', { description: 'd' }, 'consumer'),
  prints('consumer show $consumer -f value -c description', /^d$/),
  ...done('consumer set $consumer --description e'),
  listsBy('ID', 'consumer list', '$consumer'),
  prints(
    'request token create --consumer-key $consumer --consumer-secret wrong --project admin --domain Default',
    /not implemented/,
  ),
  prints('request token authorize --request-key none --role member', /not implemented/),
  prints(
    'access token create --consumer-key $consumer --consumer-secret wrong --request-key none --request-secret wrong --verifier x',
    /not implemented/,
  ),
  ...done('consumer delete $consumer'),
];

export const federation: readonly Step[] = [
  has(
    'identity provider create idp --remote-id a --remote-id b --description d --domain Default --enable',
    { id: 'idp', description: 'd', enabled: true, remote_ids: ['a', 'b'] },
  ),
  has('identity provider create idq --remote-id-file $files/text --disable', {
    remote_ids: ['hello'],
    enabled: false,
  }),
  // The client's SDK rejects this parameter.
  prints('identity provider list --id idp', /unexpected keyword argument/),
  listsBy('ID', 'identity provider list --enabled', 'idp'),
  ...done(
    'identity provider set idp --description e --remote-id c --disable',
    'identity provider set idq --remote-id-file $files/text --enable',
  ),
  has('identity provider show idp', { description: 'e', enabled: false }),
  has('mapping create m --rules $files/mapping.json', { id: 'm' }),
  ...done('mapping set m --rules $files/mapping.json'),
  has('mapping show m', { id: 'm' }),
  listsBy('ID', 'mapping list', 'm'),
  has('federation protocol create saml2 --identity-provider idp --mapping m', { mapping: 'm' }),
  // The change succeeds, but the client then fails with its output as the error.
  prints('federation protocol set saml2 --identity-provider idp --mapping m', /^<zip object/),
  has('federation protocol show saml2 --identity-provider idp', { id: 'saml2' }),
  listsBy('id', 'federation protocol list --identity-provider idp', 'saml2'),
  ...done('federation protocol delete saml2 --identity-provider idp', 'mapping delete m'),
  ...done('identity provider delete idp idq'),
  prints('federation domain list', /./),
  prints('federation project list', /./),
  has(
    'service provider create sp --auth-url http://127.0.0.1:1/a --service-provider-url http://127.0.0.1:1/b --description d --enable',
    { enabled: true, description: 'd' },
  ),
  ...done(
    'service provider set sp --auth-url http://127.0.0.1:1/c --service-provider-url http://127.0.0.1:1/d --description e --disable',
    'service provider set sp --enable',
  ),
  has('service provider show sp', {
    auth_url: 'http://127.0.0.1:1/c',
    sp_url: 'http://127.0.0.1:1/d',
  }),
  has(
    'service provider create sq --auth-url http://127.0.0.1:1/a --service-provider-url http://127.0.0.1:1/b --disable',
    { enabled: false },
  ),
  listsBy('ID', 'service provider list', 'sp', 'sq'),
  ...done('service provider delete sp sq'),
];
