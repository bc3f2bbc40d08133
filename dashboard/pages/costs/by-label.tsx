/** Monthly costs by label value. */

import { useState } from 'preact/hooks';
import { costsOf, labelsOf } from '../../api/usage/costs.ts';
import { plainOptions, Select } from '../../components/fields.tsx';
import { Section } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useLocalCollection } from '../../live/use-local-collection.ts';
import { Groups } from './groups.tsx';

export interface BreakdownProps {
  readonly months: readonly string[];
  /** Undefined for all projects. */
  readonly project: string | undefined;
}

/** Renders nothing without labels. */
export function ByLabel({ months, project }: BreakdownProps) {
  const labels = useCollection(useLocalCollection(() => labelsOf(project), String(project)));
  const [selected, select] = useState('');
  const label = labels?.find(({ id }) => id === selected)?.id ?? labels?.[0]?.id;
  if (labels === undefined || label === undefined) return null;
  return (
    <Section title={p.usage.byLabel} hint={p.usage.labelHint}>
      <div class="inline">
        <Select
          label={p.usage.label}
          hint={p.hints.label}
          options={plainOptions(labels.map(({ id }) => id))}
          value={label}
          set={select}
        />
      </div>
      <Values key={label} label={label} months={months} project={project} />
    </Section>
  );
}

function Values({ label, months, project }: BreakdownProps & { readonly label: string }) {
  const own = useLocalCollection(
    () => costsOf(months, project, `label:${label}`),
    `${months} ${project} ${label}`,
  );
  const found = useCollection(own);
  return (
    <>
      <LoadProblem of={own} />
      {found !== undefined && (
        <Groups
          {...{ months: found, title: label }}
          nameOf={(value) => value || p.usage.unlabelled}
        />
      )}
    </>
  );
}
