/** CPU features as Placement traits, so that a flavor or an image can require them. */
const sameNames =
  `3dnow abm avx avx2 avx512bitalg avx512bw avx512cd avx512dq avx512er avx512f avx512ifma avx512pf avx512vbmi avx512vbmi2
  avx512vl avx512vnni avx512-vpopcntdq bmi2 f16c fma4 mmx mpx sse sse2 sse4.1 sse4.2 sse4a ssse3 svm tbm vmx xop`.split(
    /\s+/,
  );

const features: Readonly<Record<string, string>> = {
  ...Object.fromEntries(sameNames.map((name) => [name.replace(/\W/, '').toUpperCase(), name])),
  AESNI: 'aes',
  AMD_SVM: 'svm',
  AVX512GFNI: 'gfni',
  AVX512VAES: 'vaes',
  AVX512VPCLMULQDQ: 'vpclmulqdq',
  BMI: 'bmi1',
  CLMUL: 'pclmulqdq',
  FMA3: 'fma',
  INTEL_VMX: 'vmx',
  SHA: 'sha-ni',
  SSE3: 'pni',
};

const pairs = Object.entries(features).map(([end, feature]) => ({
  trait: `HW_CPU_X86_${end}`,
  feature,
}));

export const cpuTraits = (present: readonly string[]): string[] =>
  pairs.filter(({ feature }) => present.includes(feature)).map(({ trait }) => trait);

export const requiredCpuFeatures = (specs: Readonly<Record<string, unknown>>): string[] =>
  pairs.filter(({ trait }) => specs[`trait:${trait}`] === 'required').map(({ feature }) => feature);
