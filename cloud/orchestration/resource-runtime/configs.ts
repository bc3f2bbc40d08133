/** Software configs. They are stored encrypted, because scripts contain passwords. */

import { deleteRows, findRow } from '#core/state';
import type { Db, StackCore, Tx } from '../core.ts';
import type { ConfigRow } from '../tables.ts';
import { parseJson } from '../template/json.ts';
import { fullyMasked, mask } from '../template/mask.ts';
import { isList, isMap } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import { timeOf } from '../time-of.ts';
import type { Config, Configs } from '../types/type.ts';

export function configsOf(core: StackCore, projectId: string, id: string): Configs {
  return {
    find: async (configId) => {
      const row = await findConfig(core, projectId, configId);
      return row && openConfig(core, row);
    },
    ensure: async (config) => {
      await core.change(async (tx) => {
        const row = configRow(core, projectId, id, config);
        const { id: _, project_id: _project, created_at_us: _created, ...changing } = row;
        await tx
          .insertInto('stack_config')
          .values(row)
          // The id of an adopted config is user input, so it may belong to another project.
          .onConflict((conflict) =>
            conflict
              .column('id')
              .doUpdateSet(changing)
              .where('stack_config.project_id', '=', projectId),
          )
          .execute();
      });
    },
    remove: async () => {
      await deleteRows(core.db, 'stack_config', { id, project_id: projectId });
    },
  };
}

export const findConfig = (
  core: { readonly db: Db | Tx },
  projectId: string,
  id: string,
): Promise<ConfigRow | undefined> =>
  findRow(core.db, 'stack_config', { id, project_id: projectId });

export const openConfig = (core: Pick<StackCore, 'sealer'>, { id, content }: ConfigRow): Config =>
  parseJson<Config>(core.sealer.open(id, content));

export const configRow = (
  core: StackCore,
  projectId: string,
  id: string,
  config: Config,
): ConfigRow => ({
  id,
  project_id: projectId,
  name: config.name,
  group_name: config.group,
  content: core.sealer.seal(id, JSON.stringify(config)),
  created_at_us: core.nowUs(),
});

export function configView(core: Pick<StackCore, 'sealer'>, row: ConfigRow) {
  const { config, inputs, outputs, options } = openConfig(core, row);
  return { ...configSummary(row), config, inputs, outputs, options };
}

/** A reader gets no script and no value, just as the compute service shows readers no user data. */
export function configForReader(view: ReturnType<typeof configView>) {
  const { config, inputs, options } = view;
  const withoutValue = (input: Value) =>
    isMap(input)
      ? { ...(fullyMasked(input) as ValueMap), name: input.name ?? null, type: input.type ?? null }
      : mask;
  return {
    ...view,
    config: fullyMasked(config),
    options: fullyMasked(options),
    inputs: isList(inputs) ? inputs.map(withoutValue) : [],
  };
}

export const configSummary = ({
  id,
  name,
  group_name: group,
  created_at_us: at,
}: Omit<ConfigRow, 'content' | 'project_id'>) => ({
  id,
  name,
  group,
  creation_time: timeOf(at),
});
