/** What a comparison of the file with the cloud collects. A plan makes no calls. */
import { isDeepStrictEqual } from 'node:util';
import type { Field, Fields, Values } from '../file/forms.ts';
import type { TenantsFile } from '../file/tenants-file.ts';
import { Mistake } from '../file/yaml-document.ts';
import type { Cloud } from '../read-cloud.ts';
import type { Change } from './order.ts';

export interface Difference<F extends Fields> {
  readonly changed: Values<F>;
  readonly details: string[];
  readonly asks: string[];
}

export class Plan {
  readonly file: TenantsFile;
  readonly cloud: Cloud;
  readonly changes: Change[] = [];
  readonly mistakes: Mistake[] = [];
  /** What the cloud has and keeps, and the file does not name. */
  readonly omitted: string[] = [];
  /** The erasure codes that the cloud must accept, with the line of one use. */
  readonly codes = new Map<string, number>();
  readonly prunes: boolean;

  constructor(file: TenantsFile, cloud: Cloud, prunes: boolean) {
    this.file = file;
    this.cloud = cloud;
    this.prunes = prunes;
  }

  refuse(holder: object | undefined, name: string, cause: string): void {
    this.mistakes.push(new Mistake(this.file.lineOf(holder, name), cause));
  }

  hasProject(name: string): boolean {
    return this.cloud.projects.has(name) || this.file.tenants.projects?.has(name) === true;
  }

  /** For a key or a grant that the file does not name. */
  prune(removal: Change): void {
    if (this.prunes) this.changes.push(removal);
    else this.omitted.push(`${removal.kind} ${removal.name}`);
  }

  /** Without `present`, the resource is new. */
  compare<F extends Fields>(
    fields: F,
    wanted: Values<F>,
    present: Values<F> | undefined,
  ): Difference<F> {
    const difference: Difference<F> = { changed: {}, details: [], asks: [] };
    for (const [name, form] of Object.entries(fields)) {
      const [to, from]: unknown[] = [wanted[name], present?.[name] ?? form.initial];
      if (to === undefined || (form.isMet ?? isDeepStrictEqual)(to, from)) continue;
      const refusal = present && form.refuses?.(to, from);
      if (refusal) this.refuse(wanted, name, `${name}: ${refusal}`);
      Reflect.set(difference.changed, name, to);
      const before = present && from !== undefined ? `${shown(form, from)} -> ` : '';
      difference.details.push(`${name}: ${before}${shown(form, to)}`);
      const consequence = form.asks?.(to, from, present === undefined);
      if (consequence) difference.asks.push(consequence);
    }
    return difference;
  }
}

function shown(form: Field<unknown>, value: unknown): string {
  const written = form.write(value);
  return Array.isArray(written) ? written.join(' ') || 'none' : String(written);
}
