// Runs the model y = Relu(MatMul(a, b)) on ONNX Runtime's WebGPU provider.
import { InferenceSession, Tensor } from 'onnxruntime-web/webgpu';

// Protocol Buffers, for numbers and lengths below 128. The field numbers are those of onnx.proto.
const number = (field, value) => [field << 3, value];
const message = (field, ...parts) => [(field << 3) | 2, parts.flat().length, ...parts.flat()];
const text = (field, value) => message(field, [...new TextEncoder().encode(value)]);
const node = (type, inputs, output) => message(1, ...inputs.map((name) => text(1, name)), text(2, output), text(4, type));
const two = message(1, number(1, 2));
const matrix = (field, name) => message(field, text(1, name), message(2, message(1, number(1, 1), message(2, two, two))));
const graph = message(7, node('MatMul', ['a', 'b'], 'c'), node('Relu', ['c'], 'y'), text(2, 'g'), matrix(11, 'a'), matrix(11, 'b'), matrix(12, 'y'));
const model = Uint8Array.from([...number(1, 8), ...graph, ...message(8, number(2, 17))]);

const session = await InferenceSession.create(model, { executionProviders: ['webgpu'] });

export default async () => {
  let hasDispatched = false;
  const dispatch = GPUComputePassEncoder.prototype.dispatchWorkgroups;
  GPUComputePassEncoder.prototype.dispatchWorkgroups = function (...sizes) {
    hasDispatched = true;
    return dispatch.apply(this, sizes);
  };
  const tensor = (...values) => new Tensor(Float32Array.from(values), [2, 2]);
  const { y } = await session.run({ a: tensor(1, 2, -3, -4), b: tensor(-1, 0, 0, 1) });
  return { y: [...y.data], hasDispatched };
};
