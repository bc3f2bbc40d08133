/** `openstack resource …`, `trait …`, `allocation candidate …`. */
import { done, has, listsBy, prints, type Step } from './steps.ts';

const [first, second] = [
  '11111111-2222-4333-8444-000000000001',
  '11111111-2222-4333-8444-000000000002',
];
const aggregate = '11111111-2222-4333-8444-0000000000aa';
const consumer = '11111111-2222-4333-8444-0000000000cc';
const inventory = 'resource provider inventory';

export const placement: readonly Step[] = [
  ...done('resource class create CUSTOM_TEA', 'trait create CUSTOM_HOT', 'trait create CUSTOM_OLD'),
  has(`resource provider create shelf --uuid ${first}`, { uuid: first }),
  has(`resource provider create board --uuid ${second} --parent-provider ${first}`, {
    parent_provider_uuid: first,
  }),
  has(`resource provider set ${second} --name plank --parent-provider ${first}`, { name: 'plank' }),
  has(`${inventory} set ${first} --resource CUSTOM_TEA=7`, [{ total: 7 }]),
  has(
    `${inventory} class set ${first} CUSTOM_TEA --total 8 --allocation_ratio 2.0 --min_unit 1 --max_unit 4 --reserved 1 --step_size 1`,
    { total: 8, allocation_ratio: 2, min_unit: 1, max_unit: 4, reserved: 1, step_size: 1 },
  ),
  has(`${inventory} set ${first} --amend --dry-run --resource CUSTOM_TEA:total=9`, [{ total: 9 }]),
  has(`${inventory} set ${first} --amend --resource CUSTOM_TEA:total=10`, [{ total: 10 }]),
  has(`${inventory} set ${second} --resource CUSTOM_TEA=5`, [{ total: 5 }]),
  prints(`resource provider trait set ${first} --trait CUSTOM_HOT --trait CUSTOM_OLD`, /HOT/),
  prints(
    `resource provider aggregate set ${first} --aggregate ${aggregate} --generation 99`,
    /409|generation/,
  ),
  prints(`resource provider show ${first} -f value -c generation`, /^(\d+)$/, 'generation'),
  has(
    `resource provider aggregate set ${first} --aggregate ${aggregate} --generation $generation`,
    [{ uuid: aggregate }],
  ),
  has(`${inventory} set ${aggregate} --aggregate --resource CUSTOM_TEA:reserved=2 --amend`, [
    { reserved: 2 },
  ]),
  ...[
    ...[`--uuid ${first}`, '--name shelf', '--required CUSTOM_HOT', `--member-of ${aggregate}`],
    ...[
      `--in-tree ${first} --required CUSTOM_OLD`,
      '--resource CUSTOM_TEA=4 --required CUSTOM_HOT',
    ],
  ].map((by) => listsBy('uuid', `resource provider list ${by}`, first)),
  listsBy('uuid', `resource provider list --in-tree ${first} --forbidden CUSTOM_HOT`, second),
  listsBy('name', 'trait list --name in:CUSTOM_HOT,CUSTOM_NONE', 'CUSTOM_HOT'),
  prints('trait list --associated -f value', /CUSTOM_HOT/),
  has(
    `allocation candidate list --resource CUSTOM_TEA=2 --required CUSTOM_HOT --forbidden HW_CPU_X86_AVX --member-of ${aggregate} --limit 1`,
    [{ 'resource provider': first }],
  ),
  prints(
    'allocation candidate list --group 1 --resource CUSTOM_TEA=1 --group 2 --resource CUSTOM_TEA=1 --group-policy isolate -f value',
    new RegExp(first),
  ),
  has(
    `resource provider allocation set ${consumer} --allocation rp=${first},CUSTOM_TEA=2 --allocation rp=${second},CUSTOM_TEA=1 --project-id $friends --user-id $keeper --consumer-type TEA`,
    [{}, {}],
  ),
  prints(`resource provider show ${first} --allocations -f value -c allocations`, /CUSTOM_TEA/),
  prints('resource usage show $friends --user-id $keeper -f value', /CUSTOM_TEA/),
  prints(`resource provider allocation unset ${consumer} --provider ${second}`, /./),
  prints(`resource provider allocation unset ${consumer} --resource-class CUSTOM_TEA`, /^$/),
  ...done(
    `${inventory} delete ${first} --resource-class CUSTOM_TEA`,
    `resource provider delete ${second}`,
    `resource provider delete ${first}`,
    'resource class delete CUSTOM_TEA',
    'trait delete CUSTOM_HOT',
    'trait delete CUSTOM_OLD',
  ),
];
