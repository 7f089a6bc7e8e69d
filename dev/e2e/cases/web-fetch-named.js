// expect: ^error\|Error: no model \(404, not among the job's files: http://127\.0\.0\.1:\d+/model\.bin\)$
// program: yes
if(!(await fetch("http://127.0.0.1:CAN/model.bin")).ok)throw new Error("no model")
