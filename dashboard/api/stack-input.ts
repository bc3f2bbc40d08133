/** Template parameters and the user's input for them. */
export interface Parameter {
  readonly Type: 'String' | 'Number' | 'Boolean' | 'CommaDelimitedList' | 'Json';
  readonly Label: string;
  readonly Description: string;
  /** `true` for secrets. */
  readonly NoEcho: string;
  readonly Default?: unknown;
  /** What an environment gives. */
  readonly Value?: unknown;
  readonly AllowedValues?: readonly unknown[];
  /** What it names: `nova.flavor`. */
  readonly CustomConstraint?: string;
  readonly ConstraintDescription?: string;
}

export type Parameters = Readonly<Record<string, Parameter>>;

/** The body of a create, update or preview request. */
export interface StackInput {
  /** Missing where it stays as it is. */
  readonly template?: string;
  /** What the template reads, by the names that it calls them. */
  readonly files?: Readonly<Record<string, string>>;
  readonly environment_files?: readonly string[];
  readonly parameters: Readonly<Record<string, string>>;
}
