/** Template parameters and the user's input for them. */
export interface Parameter {
  readonly Type: 'String' | 'Number' | 'Boolean' | 'CommaDelimitedList' | 'Json';
  readonly Label: string;
  readonly Description: string;
  /** `true` for secrets. */
  readonly NoEcho: string;
  readonly Default?: unknown;
  readonly Value?: unknown;
  readonly AllowedValues?: readonly unknown[];
  /** For example `nova.flavor`. */
  readonly CustomConstraint?: string;
  readonly ConstraintDescription?: string;
}

export type Parameters = Readonly<Record<string, Parameter>>;

export interface StackInput {
  /** Absent to keep the current template. */
  readonly template?: string;
  readonly files?: Readonly<Record<string, string>>;
  readonly environment_files?: readonly string[];
  readonly parameters: Readonly<Record<string, string>>;
}
