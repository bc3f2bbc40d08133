/** `openstack stack …`, `orchestration …`, `software …`. */
import { done, gone, has, lists, listsBy, prints, reaches, type Step } from './steps.ts';

const create = 'stack create -t $files/stack.yaml';

/** Polls until a hook is pending. */
const hooked = (command: string): Step => ({ command, says: { has: [{}] }, waits: true });

export const stacks: readonly Step[] = [
  has('container create envs', [{}]),
  has('object create envs $files/env.yaml --name env.yaml', [{}]),
  prints(
    'orchestration resource type list --filter name=OS::Heat::Value -f value',
    /^OS::Heat::Value$/,
  ),
  prints('orchestration resource type list --long -f value', /OS::Heat::Value/),
  prints(
    'orchestration resource type show OS::Heat::Value --template-type hot',
    /heat_template_vers/,
  ),
  prints('orchestration resource type show OS::Heat::Value --long', /attributes/),
  prints(
    'orchestration template function list heat_template_version.2021-04-16 --with_conditions -f value',
    /equals/,
  ),
  has(
    'orchestration template validate -t $files/stack.yaml -s envs -e env.yaml --show-nested --parameter word=x --ignore-errors 99001',
    {},
  ),
  prints(
    `${create} -e $files/env.yaml --timeout 5 --enable-rollback --parameter word=x --parameter-file long=$files/text --tags a,b --wait s1`,
    /CREATE_COMPLETE/,
  ),
  has('stack show s1 --no-resolve-outputs', {
    timeout_mins: 5,
    tags: ['a', 'b'],
    disable_rollback: false,
  }),
  // The hook pauses the resource's creation until it is cleared.
  prints(`${create} --pre-create one --poll 1 s2`, /CREATE_IN_PROGRESS/),
  hooked('stack hook poll s2 --nested-depth 1'),
  ...done('stack hook clear s2 --pre-create one'),
  reaches('stack show s2', { stack_status: 'CREATE_COMPLETE' }),
  prints('stack hook clear s2 --pre-delete one', /not.*hook|hook.*not/i),
  prints(`${create} -s envs -e env.yaml --dry-run s3`, /one/),
  ...[
    ...['--tags a', '--tags a,b --tag-mode any', '--property name=s1', '--long', '--short'],
    ...['--limit 5 --sort stack_name:asc', '--all-projects', '--hidden', '--nested'],
  ].map((by) => prints(`stack list ${by} -f value`, /s1/)),
  prints('stack list --deleted -f value', /./),
  prints('stack list --marker none -f value', /s1/),
  prints('stack event list s1 --resource one --limit 1 --sort event_time:desc -f value', /one/),
  prints('stack event list s1 --filter resource_action=CREATE --nested-depth 1 -f value', /one/),
  prints('stack event list s1 --marker none', /CREATE_COMPLETE/),
  prints('stack output show s1 --all', /word/),
  prints('stack resource list s1 --long --nested-depth 1 --filter name=one -f value', /one/),
  prints('stack resource show s1 one --with-attr value', /./),
  prints('stack resource signal s1 handle --data {}', /^$/),
  prints(
    'stack resource signal s1 handle --data-file $files/filters.json',
    /Metadata format invalid/,
  ),
  ...done(
    'stack resource mark unhealthy s1 one bad',
    'stack resource mark unhealthy s1 one --reset',
  ),
  prints(
    'stack update -t $files/stack.yaml -e $files/env.yaml --timeout 6 --rollback enabled --parameter word=y --parameter-file long=$files/text --tags c --wait --converge s1',
    /UPDATE_COMPLETE/,
  ),
  prints('stack update --existing --clear-parameter word --dry-run --show-nested s1', /./),
  prints('stack update --existing --pre-update one --parameter word=z s1', /UPDATE_IN_PROGRESS/),
  hooked('stack hook poll s1'),
  ...done('stack hook clear s1 --pre-update one'),
  reaches('stack show s1', { stack_status: 'UPDATE_COMPLETE' }),
  prints('stack update -t $files/stack.yaml -s envs -e env.yaml --dry-run s1', /one/),
  prints('stack cancel s1 --wait', /[Cc]ancel/),
  prints('stack cancel s1 --no-rollback', /[Cc]ancel/),
  prints('stack check s1 --wait', /CHECK_COMPLETE/),
  prints('stack suspend s1 --wait', /SUSPEND_COMPLETE/),
  prints('stack resume s1 --wait', /RESUME_COMPLETE/),
  prints('stack failures list s1 --long', /^$/),
  ...done('stack export s1 --output-file $files/exported.json'),
  has('stack snapshot create s1 --name sn', { name: 'sn' }, 'snapshot'),
  reaches('stack show s1', { stack_status: 'SNAPSHOT_COMPLETE' }),
  ...done('stack snapshot delete s1 $snapshot -y'),
  ...done('stack abandon s1 --output-file $files/abandoned.json'),
  prints(
    'stack adopt s4 --adopt-file $files/abandoned.json -e $files/env.yaml --parameter word=x --wait --timeout 5 --enable-rollback',
    /ADOPT_COMPLETE/,
  ),
  has(
    'software config create sc --config-file $files/script --group script',
    { group: 'script' },
    'config',
  ),
  has(
    'software config create sd --definition-file $files/definition.json',
    { name: 'sd' },
    'other',
  ),
  listsBy('id', 'software config list --limit 1', '$config'),
  listsBy('id', 'software config list --marker $config', '$other'),
  prints('software config show $config --config-only', /echo hi/),
  has(
    'software deployment create sd --input-value a=b --action CREATE --config $config --signal-transport NO_SIGNAL --timeout 5 --server $config',
    { action: 'CREATE' },
    'deployment',
  ),
  listsBy('id', 'software deployment list --server $config --long', '$deployment'),
  has('software deployment show $deployment --long', { action: 'CREATE' }),
  prints('software deployment output show $deployment --all --long', /^/),
  ...done('software deployment delete $deployment', 'software config delete $config $other'),
  // The client fails on one of its own settings before it sends a request.
  prints(
    'software deployment create sd --signal-transport TEMP_URL_SIGNAL --container c --server x',
    /os_no_client_auth/,
  ),
  // The client prints no event of a stack that is gone before its first poll.
  prints('stack delete s2 s4 --yes --wait', /DELETE_IN_PROGRESS|^$/),
  ...done('container delete envs --recursive'),
  gone('stack show s2'),
  gone('stack show s4'),
  lists('container list --marker envr --end-marker envt'),
  reaches('stack list', []),
];
