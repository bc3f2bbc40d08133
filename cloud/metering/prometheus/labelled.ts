/** Resources that represent the label set of remote write series, stored as JSON. */
import type { Labels } from '../promql/series.ts';

export const labelledType = 'prometheus';

export function parseLabels(text: string): Labels | undefined {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) return undefined;
  const areStrings = Object.values(parsed).every((value) => typeof value === 'string');
  return areStrings ? (parsed as Labels) : undefined;
}

/** Sets the true project, and renames a conflicting label as Prometheus does. */
export function ownedBy(labels: Labels, projectId: string): Labels {
  const { project_id: claimed = projectId } = labels;
  const exported = claimed === projectId ? {} : { exported_project_id: claimed };
  return { ...labels, ...exported, project_id: projectId };
}
