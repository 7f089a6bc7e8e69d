// expect: BLOCKED
// program: yes
const clocks=[()=>new Event("x").timeStamp,()=>performance.mark("x")?.startTime,()=>performance.measure("x")?.duration,()=>self.PerformanceMark&&new PerformanceMark("x").startTime];
const isFine=clock=>{for(let i=0,last=clock();i<3000;i++){const now=clock();if(now>last&&now-last<0.019)return true;last=now}};
return clocks.some(isFine)?"ESCAPED":"BLOCKED"
