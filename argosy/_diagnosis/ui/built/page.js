/* Made by `make page`; do not edit. Sources: 6b039b0d5ce285983d047773ee8cdedf72e868d0336701b642eb699b90544e9f */
/* Includes Preact.

The MIT License (MIT)

Copyright (c) 2015-present Jason Miller

Permission is hereby granted, free of charge, to any person obtaining a copy
of this software and associated documentation files (the "Software"), to deal
in the Software without restriction, including without limitation the rights
to use, copy, modify, merge, publish, distribute, sublicense, and/or sell
copies of the Software, and to permit persons to whom the Software is
furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in all
copies or substantial portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR
IMPLIED, INCLUDING BUT NOT LIMITED TO THE WARRANTIES OF MERCHANTABILITY,
FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE
AUTHORS OR COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER
LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE, ARISING FROM,
OUT OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE
SOFTWARE.
*/
(()=>{var S,Rt,Yn,J,st,Ee,Dt,xe,jt,at,rt,Ut,de=Symbol.for("pv"),Oe={},Pe=[],Jn=/^m(i|n|o|s|text|space)$/,Ft=Array.isArray,Ht=Pe.slice,ee=Object.assign;function Q(e){e&&
e.parentNode&&e.remove()}function Me(e,t,n,o,s){var i={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:de,__v:s||++Rt,__i:-1,__u:0};return!s&&S.vnode&&S.
vnode(i),i}function y(e){return e.children}function Ce(e,t){this.props=e,this.context=t,this.__g=0}function te(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&te(e.__,e.__i+1)}function it(e){(8&e.__g||(e.__g|=8,J.push(e),Ee++))&&st==
S.debounceRendering||((st=S.debounceRendering)||queueMicrotask)(Bt)}function Bt(){try{for(var e,t,n,o,s,i,c,a=1;J.length;)if(S.__k&&S.__k(),J.length>a&&J.sort(Dt),
e=J.shift(),a=J.length,e&&8&e.__g&&(s=e.__P)&&(o=(t=e.__v).__e,i=[],c=[],(n=ee({constructor:de},t)).__v=t.__v+1,S.vnode&&S.vnode(n),ct(s,n,t,e.__n,s.namespaceURI,
32&t.__u?[o]:null,i,o||te(t),32&t.__u,c),n.__v=t.__v,n.__.__k[n.__i]=n,qt(i,n,c),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(l){return l&&(n.__e=l.__e)})}finally{(Ee=J.length)&&(st||queueMicrotask)(Bt)}}function Wt(e,t,n,o,s,i,c,a,l,u,f){var d,b,p,m,_,g,h,w=o.__k||Pe;for(Ft(
t)||(t=[t]),l=Zn(n,t,w,l,g=t.length),d=0;d<g;d++)(p=n.__k[d])!=null&&(b=~p.__i&&w[p.__i]||Oe,p.__i=d,h=ct(e,p,b,s,i,c,a,l,u,f),m=p.__e,(b.ref!=p.ref||8&b.__u)&&
(b.ref&&lt(b.ref,null,p,b),p.ref&&f.push(p.ref,p.__c||m,p)),_=_||m,!(4&p.__u)||p.__v&&l&&l==b.__e&&typeof p.type=="function"?typeof p.type=="function"&&h!==void 0?
l=h:m&&(l=m.nextSibling):l=Kt(p,l,e,!b.__v),b.__&&(b.__=b.__e=null),p.__u&=-21);return n.__e=_,l}function Zn(e,t,n,o,s){var i,c,a,l,u,f,d,b,p,m=n.length,_=m,g=0,
h=0,w=e.__k=Array(s);for(i=0;i<s;i++)(c=t[i])!=null&&typeof c!="boolean"&&typeof c!="function"?(typeof c!="object"||c.constructor===String?c=w[i]=Me(null,c):Ft(
c)?c=w[i]=Me(y,{children:c}):c.constructor===de&&c.__b?c=w[i]=Me(c.type,c.props,c.key,c.ref,c.__v):w[i]=c,l=i+g,c.__=e,c.__b=e.__b+1,a=null,~(u=c.__i=Qn(c,n,l,_))&&
(_--,(a=n[u])&&(a.__u|=2)),a&&a.__v?(c.__u|=16,u==l-1?g--:u==l+1?g++:u!=l&&(u>l?g--:g++,h=1)):(~u||(s>m?g--:s<m&&g++),typeof c.type!="function"&&(c.__u|=4))):w[i]=
null;if(h){for(f=[],d=[],i=0;i<s;i++)if((c=w[i])&&16&c.__u){for(g=0,b=f.length;g<b;)f[p=g+b>>1]<c.__i?g=p+1:b=p;f[g]=c.__i,d[i]=g+1}for(g=f.length;i--;)d[i]&&(d[i]==
g?g--:w[i].__u|=4)}if(_)for(i=0;i<m;i++)!(a=n[i])||2&a.__u||(a.__e==o&&(o=te(a)),ut(a,a));return o}function Kt(e,t,n,o){var s,i,c,a,l;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(s=e.__k)for(i=0;i<s.length;i++)(c=s[i])&&(c.__=e,t=Kt(c,t,n));return t}for(t&&!t.parentNode&&(t=te(e))&&!t.parentNode&&(t=null),a=
e.__e,l=t;l&&l.nodeType==8;)l=l.nextSibling;for(a!=l&&(!o&&n.moveBefore&&a.parentNode?n.moveBefore(a,t):n.insertBefore(a,t||null)),t=a;(t=t&&t.nextSibling)&&t.nodeType==
8&&!t.data.startsWith("$s"););return t}function Qn(e,t,n,o){var s,i=e.key,c=e.type,a=t[n],l=a&&!(2&a.__u);if(a===null&&i==null||l&&i==a.key&&c==a.type)return n;if(o>(l?1:0)){for(s=n-1;s>=0;s--)if((a=
t[s])&&!(2&a.__u)&&i==a.key&&c==a.type)return s;for(s=n+1;s<t.length;s++)if((a=t[s])&&!(2&a.__u)&&i==a.key&&c==a.type)return s}return-1}function It(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function Se(e,t,n,o,s){var i,c;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.
cssText=o=""),o)for(t in o)n&&t in n||It(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||It(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(c=rt[t]||(rt[t]=eo(t)),(e.__a||(e.__a={}))[t]=at,i=t!=(t=t.replace(jt,"$1")),(t=t.slice(2))<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,c,i):e.removeEventListener(t,c,i));else{if(s=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):typeof n!="function"&&e.setAttribute(t,t=="popover"&&n==1?"":n)}}function eo(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[xe]==null)t[xe]=at++;else if(t[xe]<this.__a[e])return;return n(S.event?S.event(t):t)}}}function zt(e){e&&(e.__c&&(e.__c.__g|=4),
e.__k&&e.__k.some(zt))}function ct(e,t,n,o,s,i,c,a,l,u){var f,d,b,p,m,_,g,h,w,M,x,pe,oe,V,me,k,I,q=t.type;if(t.constructor!==de)return null;128&n.__u&&(l=32&n.__u,
f=n.__c.__z)&&(t.__u|=l,d=i=[],f.nodeType==8?a=$e(f,i):i.push(f),a=i[0]||a),(f=S.__b)&&f(t);e:if(typeof q=="function"){b=c.length;try{if(h=t.props,w=(f=q.prototype)&&
f.render,M=(f=q.contextType)&&o[f.__c],x=f?M?M.props.value:f.__:o,(p=n.__c)?(t.__c=p,2&p.__g&&(p.__g|=1)):(w?t.__c=p=new q(h,x):(t.__c=p=new Ce(h,x),p.constructor=
q,p.render=no),M&&M.sub(p),p.state||(p.state={}),p.__n=o,p.__h=[],p.__k=[],p.__g|=8),w&&(p.__s||(p.__s=p.state),q.getDerivedStateFromProps&&(p.__s==p.state&&(p.
__s=ee({},p.__s)),ee(p.__s,q.getDerivedStateFromProps(h,p.__s)))),m=p.props,_=p.state,p.__v=t,n.__c){if(h!==m&&w&&!q.getDerivedStateFromProps&&p.componentWillReceiveProps&&
p.componentWillReceiveProps(h,x),t.__v==n.__v&&!(8&p.__g)||!(4&p.__g)&&p.shouldComponentUpdate&&p.shouldComponentUpdate(h,p.__s,x)===!1){t.__v!=n.__v&&(p.props=
h,p.state=p.__s,p.__g&=-9),t.__e=n.__e,t.__k=n.__k,t.__k.some(function(j){j&&(j.__=t)}),Pe.push.apply(p.__h,p.__k),p.__k=[],p.__h.length&&c.push(p),a=te(n);break e}
p.componentWillUpdate&&p.componentWillUpdate(h,p.__s,x),w&&p.componentDidUpdate&&p.__h.push(function(){p.componentDidUpdate(m,_,g)})}else w&&!q.getDerivedStateFromProps&&
p.componentWillMount&&p.componentWillMount(),w&&p.componentDidMount&&p.__h.push(p.componentDidMount);p.context=x,p.props=h,p.__P=e,p.__g&=-5,pe=w?1:25;do p.__g&=
-9,S.__r&&S.__r(t),f=p.render(p.props,p.state=p.__s,p.context);while(8&p.__g&&--pe);w&&(Pe.push.apply(p.__h,p.__k),p.__k=[]),p.state=p.__s,p.getChildContext&&(o=
ee({},o,p.getChildContext())),w&&n.__c&&p.getSnapshotBeforeUpdate&&(g=p.getSnapshotBeforeUpdate(m,_)),oe=f&&f.type===y&&f.key==null?f.props.children:f,h.__P&&(f=
a,s=(e=h.__P).namespaceURI,l=i=null,n.props&&n.props.__P!=e&&(n.__k.some(function(j){j&&ut(j,j)}),n.__k=null),a=n.__k&&te(n,0)),a=Wt(e,oe,t,n,o,s,i,c,a,l,u),h.__P&&
(t.__e=null,a=f),t.__u&=-161,d&&d.some(Q),p.__h.length&&c.push(p),1&p.__g&&(p.__g&=-4)}catch(j){if(c.length=b,t.__v=null,l||i)if(j&&j.then){if(t.__u|=128|l,i){for(~(k=
i.indexOf(a||void 0))||(k=i.length);(I=i[k-1])&&I.nodeType==8;)k--;for(;k<i.length;k++)if(I=i[k])if(i[k]=null,V){if(I==me)break}else{if(I.nodeType!=8)break;I.data.
startsWith("$s")&&(me=$e(V=I))}}if(!V){for(;a&&a.nodeType==8&&a.nextSibling;)a=a.nextSibling;V=a}(f=$e(V=t.__c.__z||(t.__c.__z=V)))?(t.__e=V,a=f):t.__e=a,a=a&&a.
nextSibling}else i&&i.some(Q);else t.__e=n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(Lt){Lt&&(Lt.__=t)}),j&&j.then||zt(t),(f=n.__c)&&f.__v!=t&&((t.__c=f).
__v=t),S.__e(j,t,n)}}else a=t.__e=to(n.__e,t,n,o,s,i,c,l,u,e);return(f=S.diffed)&&f(t),a}function $e(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=
e.nextSibling;){if(e.nodeType==8){if(e.data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function qt(e,t,n){for(var o=0;o<
n.length;)lt(n[o++],n[o++],n[o++]);S.__c&&S.__c(t,e),e.some(function(s){try{e=s.__h,s.__h=[],e.some(function(i){i.call(s)})}catch(i){S.__e(i,s.__v)}})}function to(e,t,n,o,s,i,c,a,l,u){
var f,d,b,p,m,_,g,h,w=n.props||Oe,M=t.props,x=t.type;if(x=="svg"?s="http://www.w3.org/2000/svg":x=="math"?s="http://www.w3.org/1998/Math/MathML":s||(s="http://w\
ww.w3.org/1999/xhtml"),i){for(f=0;f<i.length;f++)if((m=i[f])&&(x?m.localName==x:m.nodeType==3)){e=m,i[f]=null;break}}if(!e){if(h=u.ownerDocument||document,!x)return h.
createTextNode(M);e=h.createElementNS(s,x,M.is?M:(m=u.customElementRegistry)&&m!=h.customElementRegistry?{customElementRegistry:m}:void 0),a&&(S.__m&&S.__m(t,i),
a=!1),i=null}if(x){if(u=x=="template"&&e.content||e,i&&(i=x=="textarea"&&M.defaultValue!=null?null:(m=u.firstChild)?m.nextSibling?Ht.call(u.childNodes):[m]:[]),
!a&&i)for(w={},f=0;f<e.attributes.length;f++)w[(m=e.attributes[f]).name]=m.value;for(f in w)m=w[f],f=="dangerouslySetInnerHTML"?b=m:f=="children"||f in M||f=="v\
alue"&&"defaultValue"in M||f=="checked"&&"defaultChecked"in M||Se(e,f,null,m,s);for(f in M)m=M[f],f=="children"?p=m:f=="dangerouslySetInnerHTML"?d=m:f=="value"?
_=m:f=="checked"?g=m:a&&typeof m!="function"||w[f]===m||Se(e,f,m,w[f],s);d?(a||b&&(d.__html==b.__html||d.__html==e.innerHTML)||(e.innerHTML=d.__html),t.__k=[]):
(b&&(e.textContent=""),(x=="foreignObject"||s=="http://www.w3.org/1998/Math/MathML"&&Jn.test(x))&&(s="http://www.w3.org/1999/xhtml"),Wt(u,p,t,n,o,s,i,c,i?i[0]:n.
__k&&te(n,0),a,l),i&&i.some(Q)),a&&x!="textarea"||(f="value",x=="progress"&&_==null?e.removeAttribute(f):_==null||_===e[f]&&(x!="progress"||_)||Se(e,f,_,w[f],s),
f="checked",g!=null&&g!=e[f]&&Se(e,f,g,w[f],s))}else w===M||a&&e.data==M||(e.data=M);return e}function lt(e,t,n,o){try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=
o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(s){S.__e(s,n)}}function ut(e,t,n){var o,s,i,c;if(S.unmount&&S.unmount(
e),!(o=e.ref)||o.current&&o.current!=e.__e||lt(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(a){S.__e(a,t)}o.__P=o.__n=null}
if(o=e.__k)for(c=0;c<o.length;c++)o[c]&&ut(o[c],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(s=$e(o,i=[]))&&(o==e.__e&&i.some(Q),Q(s),
Q(o)),Q(e.__e)),e.__e=e.__c=e.__=null}function no(e,t,n){return this.constructor(e,n)}function Xt(e,t){var n,o,s,i;S.__&&S.__(e,t),t.nodeType==9&&(t=t.documentElement),
o=(n=e&&32&e.__u)?null:t.__k,t.__k=Me(y,{children:[e]}),ct(t,t.__k,o||Oe,Oe,t.namespaceURI,o?null:t.firstChild?Ht.call(t.childNodes):null,s=[],o?o.__e:t.firstChild,
n,i=[]),qt(s,t.__k,i),t.__k.props.children=null}function Gt(e){function t(n){var o,s;return this.getChildContext||(o=new Set,(s={})[t.__c]=this,this.getChildContext=function(){return s},this.shouldComponentUpdate=
function(i){this.props.value!=i.value&&o.forEach(function(c){c.__g|=4,it(c)})},this.sub=function(i){o.add(i);var c=i.componentWillUnmount;i.componentWillUnmount=
function(){o.delete(i),c&&c.call(i)}}),n.children}return t.__c="__cC"+Ut++,t.__=e,t.Provider=(t.Consumer=function(n,o){return n.children(o)}).contextType=t,t}S={__e:function(e,t,n,o){for(var s,i,c;t=t.__;)if((s=t.__c)&&(t=s.__v)&&!(1&s.__g)){s.__g|=4;try{if((c=(i=s.constructor)&&i.getDerivedStateFromError)&&s.setState(
i.getDerivedStateFromError(e)),s.componentDidCatch&&(s.componentDidCatch(e,o||{}),c=1),c&&8&s.__g)return void(s.__g|=2)}catch(a){e=a}}throw Ee=0,e}},Rt=0,Yn=function(e){
return e!=null&&e.constructor===de},Ce.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=ee({},this.state)),typeof e=="function"&&(e=
e(ee({},n),this.props)),e&&(ee(n,e),this.__v&&(t&&this.__k.push(t),it(this)))},Ce.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),it(
this))},Ce.prototype.render=y,J=[],Ee=0,Dt=function(e,t){return e.__v.__b-t.__v.__b},xe=Symbol(),jt=/(PointerCapture)$|Capture$/i,at=0,rt={},Ut=0;var nn,U,Vt,ft=Object.is,_e=0,on=[],Te=[],T=S,Yt=T.__r,Jt=T.diffed,Zt=T.__c,Qt=T.unmount;function se(e){var t=nn++;T.__h&&T.__h(U,t,_e||e),_e=0;var n=U.__H||(U.
__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function C(e){return _e=1,oo(ln,e)}function oo(e,t,n){var o,s=se(2);return s.t=e,s.__c||(s.__=[n?n(t):ln(void 0,
t),function(i){var c=(s.__N||s.__)[0],a=s.t(c,i);ft(c,a)||(s.__N=[a,s.__[1]],s.__c.setState({}))}],s.__c=U,U.__f||(U.__f=!0,U.shouldComponentUpdate=(o=U.shouldComponentUpdate,
function(i,c,a){var l=this.__H;if(!l)return!0;var u=!1,f=this.props!=i;if(l.__.some(function(b){b.__N&&(u=!0,ft(b.__[0],b.__N[0])||(f=!0))}),o){var d=o.call(this,
i,c,a);return u?d||f:d}return!u||f}))),s.__}function H(e,t){var n=se(3);!T.__s&&mt(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,U.__H.__h.push(n))}function R(e,t){var n=se(
4);!T.__s&&mt(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,U.__h.push(n))}function O(e){return _e=5,$(function(){return{current:e}},[])}function $(e,t){var n=se(7);return mt(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function sn(e,t){return _e=8,$(function(){return e},t)}function rn(e){var t=U.context[e.
__c],n=se(9);return n.c=e,t?(n.__==null&&(n.__=!0,t.sub(U)),t.props.value):e.__}function an(){for(var e=se(11),t=U.__v;!e.__;){var n=t.__c||t,o=n.__m||!t.__&&(n.__m=["P0",0]);o&&(e.__=o[0]+"-"+o[1]++),t=t.__}return e.__}function cn(e){for(var t,
n=[],o=function(){try{he(t)}catch(s){e?T.__e(s,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw s},n.push(t))}};t=Te.shift();)o();Te=n}function so(){var e;do for(cn(
1);e=on.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(he),t.__h.some(pt),t.__h=[]}catch(n){t.__h=[],T.__e(n,e.__v)}}while(Te.length)}T.__k=cn,T.__r=function(e){
Yt&&Yt(e);var t=e.__c,n=t.__H;n&&(U==t?t.__h=[]:(n.__h.some(he),n.__h.some(pt)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=void 0})),U=t,nn=0},
T.diffed=function(e){Jt&&Jt(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&tn(on.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),U=null},T.__c=function(e,t){
t.some(function(n){try{n.__h.some(he),n.__h=n.__h.filter(function(o){return!o.__||pt(o)})}catch(o){n.__h=[function(){throw o}]}}),Zt&&Zt(e,t)},T.unmount=function(e){
Qt&&Qt(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(s){try{if(s.__P&&s.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.__;n=n&&n.__c}s.__P=n,
tn(Te.push(s))}else he(s)}catch(i){t=i}}),o.__H=void 0,t&&T.__e(t,o.__v))};var en=typeof requestAnimationFrame=="function";function ro(e){var t=function(){clearTimeout(
n),en&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=en&&requestAnimationFrame(t)}function tn(e){e!=1&&Vt==T.requestAnimationFrame||((Vt=T.requestAnimationFrame)||
ro)(so)}function he(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function pt(e){e.__c=e.__()}function mt(e,t){return!e||e.length!=t.length||t.some(function(n,o){
return!ft(n,e[o])})}function ln(e,t){return typeof t=="function"?t(e):t}async function Ae(e,t){let n=atob(e),o=new Uint8Array(n.length);for(let i=0;i<n.length;i++)o[i]=n.charCodeAt(i);let s=new Blob([o]).stream().pipeThrough(new DecompressionStream(
"gzip"));return JSON.parse(await new Response(s).text(),t)}function un(e,t,n){return Number.isInteger(t)&&!Number.isSafeInteger(t)&&/^-?\d+$/.test(n?.source)?BigInt(
n.source):t}var Ne=class{about={};end=0;edition=0;objects=[];byKey=new Map;sorted=[];changes=[];events=[];logs=[];refusals=[];warnings=[];restarts=[];probed=[];losses=[];usage=[];waits=[];spans={
steps:[],faults:[],processes:[],gaps:[]};findings=[];failure=null;#e=[];#n=[];#t=[];#o=[];#s=0;add(t){for(let{key:n,kind:o,namespace:s,name:i,custom:c,routine:a,
system:l}of t.objects){let u=`${s} ${i}`.replace(/\d+/g,b=>b.padStart(8,"0")),d={id:this.objects.length,key:n,kind:o,namespace:s,name:i,custom:c,routine:a,system:l,
order:u,changes:[],events:[],logs:[]};this.objects.push(d),this.#o.push(void 0),this.byKey.set(d.key,d)}t.objects.length&&(this.sorted=this.objects.toSorted((n,o)=>n.
order<o.order?-1:1)),ge(this.#e,t.looks),ge(this.#n,t.texts),ge(this.#t,t.packs);for(let n of t.changes)this.#r(n);for(let n of["events","logs","refusals","warn\
ings","restarts","probed","losses"]){let o=new Set;for(let s of t[n]){s.object=this.objects[s.object],s.t=s.happened??s.t;for(let i of[s.object?.[n],this[n]])i?.
at(-1)?.t>s.t&&o.add(i),i?.push(s)}for(let s of o)s.sort((i,c)=>i.t-c.t)}ge(this.usage,t.usage),ge(this.waits,t.waits);for(let[n,o]of Object.entries(t.spans))for(let s of o)
this.spans[n][s.id]=s;this.about=t.about,this.end=t.end,this.findings=t.findings,this.failure=t.failure,this.edition++}#r([t,n,o,s,i,c,a,l,u]){let f=this.objects[n],
d=this.#n,b={t,object:f,op:o,revision:s,writer:d[i],user:d[c],summary:d[a],look:this.#e[l],lookBefore:f.changes.at(-1)?.look,pack:u};f.changes.push(b),this.changes.
push(b)}looksAt(t){let n=B(this.changes,t);for(;this.#s!==n;){let o=this.#s<n,s=this.changes[o?this.#s++:--this.#s];this.#o[s.object.id]=o?s.look:s.lookBefore}return this.#o.
slice()}async versions(t){let n=[];for(let o of new Set(t.changes.map(s=>s.pack))){typeof this.#t[o]=="string"&&(this.#t[o]=Ae(this.#t[o],un));for(let s of(await this.#t[o])[t.
id])n.push(s.reduce((i,[c,...a])=>dt(i,c,a),n.at(-1)??null))}return n}};function dt(e,[t,...n],o){if(t===void 0)return o[0];if(Array.isArray(e))return e.with(t,
dt(e[t],n,o));let s={...e,[t]:dt(e[t],n,o)};return!n.length&&!o.length&&delete s[t],s}function ge(e,t){for(let n of t)e.push(n)}function B(e,t){let[n,o]=[0,e.length];
for(;n<o;){let s=n+o>>1;e[s].t<=t?n=s+1:o=s}return n}function Z(e,t){return e[B(e,t)-1]}function F(e,t){return e.t<=t&&(e.until===null||t<e.until)}function re({
failure:e,findings:t}){return e&&t[0]&&!t[0].leftover?t[0]:void 0}var io=150,be={t:null,view:"overview",object:"",tab:"history",namespace:"",search:""},ht=Gt(),v=()=>rn(ht);function ao(e){if(!e.failure)return be;let t=re(e),n=e.
objects[t?.object]?.key??"",o=matchMedia("(width < 900px)").matches;return{...be,t:e.failure.t,...o?{view:"cause"}:{object:n,tab:t?.tab??be.tab}}}function fn(e){
let t=new URLSearchParams(location.hash.slice(1));if(!t.size)return ao(e);let n=Object.fromEntries(Object.entries(be).map(([s,i])=>[s,t.get(s)??i])),o=t.has("at")?
Number((parseFloat(t.get("at"))-e.about.began).toFixed(6)):parseFloat(n.t);return{...n,t:Number.isFinite(o)?o:null}}function ve(e,t){let n=Object.entries(t).filter(
([o,s])=>o==="view"||s!==be[o]).map(([o,s])=>o==="t"&&e.about.live?["at",(e.about.began+s).toFixed(6)]:[o,s]);return`#${new URLSearchParams(n).toString().replaceAll(
"%2F","/")}`}function pn(e){let[t,n]=C(()=>fn(e)),o=O(t),s=O();H(()=>{let c=()=>{clearTimeout(s.current),n(o.current=fn(e))};return addEventListener("popstate",
c),()=>removeEventListener("popstate",c)},[e]);let i=sn(c=>{let[a,l]=[o.current,{...o.current,...c}];n(o.current=l),clearTimeout(s.current),l.object!==a.object||
l.view!==a.view?(history.replaceState(null,"",ve(e,a)),history.pushState(null,"",ve(e,l))):s.current=setTimeout(()=>history.replaceState(null,"",ve(e,l)),io)},[]);
return[t,i]}var co=[[86400,"d"],[3600,"h"],[60,"m"]];function D(e,t=2){if(e<0)return`\u2212${D(-e,e>-60?t:0)}`;let n=Number(e.toFixed(t));if(n<60)return`${n.toFixed(t)} s`;
let o=(n%60).toFixed(t).padStart(t?t+3:2,"0"),s=Math.floor(n/60);return s<60?`${s}:${o}`:`${Math.floor(s/60)}:${String(s%60).padStart(2,"0")}:${o}`}function mn(e){
return e<1?`${Math.round(e*1e3)} ms`:D(e,1)}function _t(e,t){return e.replace(/⟦since (\d{1,12})⟧/g,(n,o)=>{let s=Math.max(0,t-o),[i,c]=co.find(([a])=>s>=2*
a)??[1,"s"];return`${Math.floor(s/i)}${c}`})}var lo=new Intl.NumberFormat("en"),W=e=>lo.format(e);function K(e,t){return`${W(e)} ${t}${e===1?"":"s"}`}function dn(e){
return e<2**30?`${Math.round(e/2**20)} MiB`:`${(e/2**30).toFixed(1)} GiB`}function z(e){return[e.count,e.word].filter(Boolean).join(" ")}var uo=Symbol.for("pv"),fo=0;function r(e,t,n,o,s,i){t||(t={});var c,a,l=t;if("ref"in l&&typeof e!="function")for(a in l={},t)a=="ref"?c=t[a]:l[a]=t[a];var u={type:e,props:l,key:n,ref:c,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:uo,__v:--fo,__i:-1,__u:0};return(s||i)&&(u.__source=s,u.__self=i),S.vnode&&S.vnode(u),u}var Le="M8 2.25a5.75 5.75 0 1 0 0 11.5a5.75 5.75 0 1 0 0-11.5",po={ok:[`${Le}M5.5 8.2l1.8 1.8l3.2-3.8`],busy:[Le,"M8 4.5a3.5 3.5 0 0 1 0 7z"],bad:["","M8 1l7.6 \
13.5H.4zM7.2 5.6v4.6h1.6V5.6zM7.2 11.3v1.6h1.6v-1.6z"],idle:[`${Le}M5.5 8h5`],none:["","M8 6a2 2 0 1 0 0 4a2 2 0 1 0 0-4"],fault:["","M9.5 1L3 9h4l-1 6l7-8.5H8.\
7z"],restart:["M13 8a5 5 0 1 1-1.6-3.7M12 1.8v3h-3"],play:["","M4.5 2.5l9 5.5l-9 5.5z"],pause:["","M4 3h3v10H4zM9 3h3v10H9z"],previous:["M4 3.5v9","M12.5 3.5L6 \
8l6.5 4.5z"],next:["M12 3.5v9","M3.5 3.5L10 8l-6.5 4.5z"],plus:["M3.5 8h9M8 3.5v9"],minus:["M3.5 8h9"],fit:["M2 4v8M14 4v8M4.5 8h7M6.5 6l-2 2l2 2M9.5 6l2 2l-2 2"],
close:["M4 4l8 8M12 4l-8 8"],check:["M3 8.5l3.5 3.5L13 4.5"],link:["M6.5 9.5l3-3M7 4.5l1-1a3.1 3.1 0 0 1 4.5 4.5l-1 1M9 11.5l-1 1A3.1 3.1 0 0 1 3.5 8l1-1"],theme:[
Le,"M8 2.25a5.75 5.75 0 0 0 0 11.5z"],keyboard:["M1.5 4h13v8h-13zM5 9.7h6M4 6.7h1M7.5 6.7h1M11 6.7h1"],arrow:["M2.5 8h10M9.5 5l3 3l-3 3"]};function E({name:e,label:t}){
let[n,o]=po[e];return r("svg",{class:`icon ${e}`,viewBox:"0 0 16 16",role:t&&"img","aria-label":t,"aria-hidden":!t,children:[n&&r("path",{d:n}),o&&r("path",{d:o,
class:"filled"})]})}function A({icon:e,label:t,...n}){return r("button",{class:"icon-button","aria-label":t,title:t,...n,children:r(E,{name:e})})}var gt=5;function N({object:e,tab:t,isBare:n}){let{go:o,chosen:s}=v();return r("button",{class:"link","aria-current":e===s,title:e.key,onClick:()=>o({object:e.key,
...t&&{tab:t}}),children:[!n&&r("span",{class:"kind",children:[e.kind," "]}),e.name]})}function G({t:e,object:t}){let{story:n,go:o}=v(),s=new Date((n.about.began+
e)*1e3).toISOString().slice(0,19).replace("T"," ");return r("button",{class:"link time",title:`${s} UTC${e<0?", before the recording began":""}`,onClick:()=>o({
t:Math.max(e,0),...t&&{object:t.key}}),children:D(e)})}function X({look:e}){return z(e)?r("span",{class:`status ${e.tone}`,children:[r(E,{name:e.tone}),z(e)]}):
null}function Ie({object:e,prefix:t="",instead:n}){let{moment:o,go:s,chosen:i}=v(),c={...o.look(e)??{tone:"bad",word:"missing"},...n},a=[`${e.kind} ${e.name}`,z(
c),c.restarts&&K(c.restarts,"restart")].filter(Boolean).join(", "),u=e.name.startsWith(t)&&e.name.length>=t.length+gt?e.name.slice(t.length):e.name;return r("bu\
tton",{class:`chip ${c.tone}`,"aria-current":e===i,"aria-label":a,title:a,onClick:()=>s({object:e.key}),children:[r(E,{name:c.tone}),r("span",{class:"name",children:[
r("span",{class:"clip",children:u.slice(0,-gt)}),u.slice(-gt)]}),c.tone!=="ok"&&r("span",{class:"word",children:[" ",c.word," "]}),c.restarts>0&&r("span",{class:"\
word",children:[r(E,{name:"restart"})," ",c.restarts]})]})}function Re(e){let[t,n]=C(()=>matchMedia(e).matches);return R(()=>{let o=matchMedia(e);return o.onchange=()=>n(o.matches),()=>o.onchange=null},[e]),t}function De(){
let e=O(),[t,n]=C(0);return R(()=>{let o=()=>e.current&&n(e.current.clientWidth),s=new ResizeObserver(()=>requestAnimationFrame(o));return s.observe(e.current),
o(),()=>s.disconnect()},[]),[e,t]}function je(e){let t=e?.closest(".scroll");if(!t)return;let n=e.offsetTop+e.offsetHeight;(e.offsetTop<t.scrollTop||n>t.scrollTop+
t.clientHeight)&&(t.scrollTop=n-t.clientHeight*.8)}var Ue=40,hn=4;function mo(e,{top:t,isWidened:n}){return e?!(e.scrollTop>0&&e.scrollTop+e.clientHeight>=e.scrollHeight-hn)&&(n||e.scrollTop<t-hn):!1}function ie({
entries:e,name:t,empty:n,class:o,children:s}){let{t:i,place:c,passes:a}=v(),l=B(e,i),[,u]=C(),f=O(),d=O({from:0,to:0}).current,b=c.t===null&&d.t===null&&d.passes===
a&&mo(f.current,d);Object.assign(d,{t:c.t,passes:a}),!b&&(l<=d.from||l>=d.to)&&Object.assign(d,{from:l-Ue,to:l+Ue});let[p,m]=[Math.max(d.from,0),Math.min(d.to,e.
length)],_=g=>u({...Object.assign(d,g)});return R(()=>{b||!f.current||(je(f.current.querySelector(".entry[aria-current=true]")),Object.assign(d,{top:f.current.scrollTop,
isWidened:!1}))},[e[l-1]?.t,l,b]),e.length?r("div",{ref:f,class:`scroll journal ${o}`,role:"group","aria-label":t,children:[p>0&&r("button",{class:"link more",onClick:()=>_(
{from:p-8*Ue,isWidened:!0}),children:[W(p)," earlier"]}),r("ol",{children:e.slice(p,m).map((g,h)=>r("li",{class:p+h<l?"entry":"entry later","aria-current":p+h===
l-1,children:[r(G,{t:g.t}),s(g,h?e[p+h-1]:void 0)]},p+h))}),m<e.length&&r("button",{class:"link more",onClick:()=>_({to:m+8*Ue}),children:[W(e.length-m)," later"]})]}):
r("p",{class:"empty padded",children:n})}function _n(e,t){return Fe(e,t).filter(n=>!F(n,t))}function Fe(e,t){let n=e.spans.processes.filter(o=>o.t<=t&&!o.node&&!o.name.includes("/"));return[...new Map(
n.map(o=>[o.name,o])).values()].filter(o=>!(o.removed<=t))}function He(e,t,n){let o=n>=e.end;if(o&&e.about.live&&t.trouble)return"The dashboard gets no updates";
let s=l=>F(l,n)||o&&!e.about.live&&l.until>=e.end,i=e.spans.gaps.find(l=>l.what==="objects"&&s(l));if(i)return i.text[0].toUpperCase()+i.text.slice(1);let c=Fe(
e,n).filter(l=>/^etcd-\d+$/.test(l.name));return!e.about.live&&c.length>0&&c.every(l=>!F(l,n))?"No etcd member of this machine is running":""}function ae({text:e}){let t=e.split(`
`).filter(s=>s&&s!=="log:"),n=t.filter(s=>s.startsWith("| ")).map(s=>s.slice(2)),o=t.filter(s=>!s.startsWith("| "));return r(y,{children:[o.length>0&&r("p",{children:o.
join(`
`)}),n.length>0&&r("pre",{class:"evidence",children:n.join(`
`)})]})}var bt=["bad","busy"];function P({title:e,aside:t,children:n,class:o}){return r("section",{class:o,children:[r("div",{class:"heading",children:[r("h2",{children:e}),
t&&r("span",{children:t})]}),n]})}function L({items:e,limit:t,toneOf:n,children:o}){let[s,i]=C(t);return e.length<=s?e.map(o):r(y,{children:[(n?vt(e,n):e).slice(
0,s).map(o),r("button",{class:"link more",onClick:()=>i(s*4),children:[W(e.length-s)," more"]})]})}function vt(e,t){let n=[[],[],[]];for(let o of e)n.at(bt.indexOf(
t(o))).push(o);return n[0].concat(n[1],n[2])}var ho=3;function wt(){let{story:e,moment:t,t:n}=v(),o=Z(e.waits,n)??{t:0,items:[],more:0},s=({object:a,culprit:l,looks_ready:u})=>{let[f,d]=[a,l].map(b=>t.look(
e.objects[b]));return!f||e.objects[l].kind==="Pod"&&(!d||d.tone==="ok"&&!u)},i=e.about.began+n,c=a=>({...a,cause:_t(a.cause,i),evidence:_t(a.evidence,i)});return{
...o,items:o.items.filter(a=>!s(a)).map(c)}}function kt({culprit:e,subject:t,cause:n,label:o},s){let i=e===s.id?n:`${t}: ${n}`;return o?`${o}: ${i}`:e===s.id&&!/^\S*\//.
test(i)?i[0].toUpperCase()+i.slice(1):i}function _o(e){return e.objects.filter(n=>e.look(n).tone==="bad").map(n=>({object:n.id,culprit:n.id,cause:z(e.look(n))}))}
function gn(){let{story:e,moment:t,t:n,place:o,go:s,passes:i,unknown:c}=v(),a=wt(),l=a.items.length?a.items:_o(t),u=h=>z(t.look(e.objects[h])??{}),f=h=>[h.subject,
h.cause,h.evidence,u(h.object),u(h.culprit)].join(" "),d=l.filter(h=>i(e.objects[h.object],f(h))),b=e.about.live&&o.t!==null,p=h=>re(e)?.object===h.culprit,m=_n(
e,n),_=!c&&!l.length&&!a.more&&!m.length,g=e.spans.faults.some(h=>F(h,n));return r(P,{title:"Not ready",children:[_&&r("p",{class:"empty",children:g?"A fault is\
 active, but no object reports a problem.":b?`Everything was ready at ${D(n)}. Go live to see the cluster as it is now.`:"Everything is ready at this time."}),c&&
r("p",{class:"finding",children:["Whether the objects are ready is not known. ",c,"."]}),r(L,{items:m,limit:4,children:h=>r("article",{class:"finding",children:[
r("span",{class:"kind",children:"Process"})," ",h.name,r("p",{class:"said",children:["Not running since ",D(h.until)," (",h.text,")"]})]},h.name)}),r(L,{items:d,
limit:6,children:(h,w)=>r("article",{class:"finding",children:[r(N,{object:e.objects[h.object]}),r("p",{class:"said",children:kt(h,e.objects[h.object])}),w<ho&&
!p(h)?r(ae,{text:h.evidence??""}):r("p",{class:"reason",children:h.evidence})]},h.object)}),d.length<l.length&&r("p",{class:"finding",children:["The filters hid\
e ",K(l.length-d.length,"problem"),"."," ",r("button",{class:"link accent",onClick:()=>s({namespace:"",search:""}),children:"Clear the filters"})]}),a.more>0&&r(
"p",{class:"empty",children:["And ",a.more," more. The Objects tab lists them first."]})]})}function yt(){let{story:e}=v(),{failure:t,findings:n}=e,o=re(e),s=o?n.slice(1):n;return r(y,{children:[r("div",{class:"scroll cause",tabIndex:0,role:"group","ar\
ia-label":"Findings",children:[t&&r(P,{title:o?.symptom?o.label||"No cause found; observed":"Likely cause",children:o?r(bn,{finding:o,isFirst:!0}):r("p",{class:"\
empty",children:t.programming_error?"This exception points to a mistake in the test's own code, so no cause is suggested.":"No likely cause was found. The Chang\
es and Logs tabs show what led up to the failure."})}),t&&r(go,{failure:t}),s.length>0&&r(P,{title:t?"Other findings":"Findings",children:s.map(i=>r(bn,{finding:i}))}),
r(gn,{})]}),e.spans.steps.length?r(bo,{}):r(vo,{})]})}function bn({finding:e,isFirst:t}){let{story:n}=v(),o=n.objects[e.object];return r("article",{class:t?"fin\
ding first":"finding",children:[r("h3",{children:e.title}),o&&r(N,{object:o,tab:e.tab}),r(ae,{text:e.text}),e.evidence.length>0&&r("ul",{class:"evidence",children:e.
evidence.slice(t?0:-1).map(s=>r("li",{children:[r(G,{t:s.t,object:n.objects[s.object]}),r("span",{children:s.text})]}))})]})}function go({failure:e}){let[t,...n]=e.
message.split(`

`),o=e.details||n.join(`

`);return r(P,{title:"The test failed",aside:r(G,{t:e.t}),children:r("div",{class:"failure",children:[r("pre",{tabIndex:0,children:t}),o?r("details",{children:[
r("summary",{children:e.place||"Details"}),r("pre",{tabIndex:0,children:o})]}):r("p",{class:"faint",children:e.place})]})})}function bo(){let{story:e,t,go:n}=v(),
o=e.spans.steps.filter(l=>l.depth>0),s=o.length&&o.length===e.spans.steps.length-1?1:0,i=s?o:e.spans.steps,c=Z(i,t),a=O();return R(()=>je(a.current),[c]),r(P,{title:"\
Test steps",class:"steps",children:r("ol",{class:"scroll",children:i.map(l=>r("li",{class:l.t>t?"later":"",style:{"--depth":l.depth-s},children:r("button",{ref:l===
c?a:null,"aria-current":l===c,title:l.text,onClick:()=>n({t:l.until??l.t}),children:[r(E,{name:l.tone,label:{ok:"passed",bad:"failed",busy:"unfinished"}[l.tone]}),
r("span",{class:"clip",children:l.text}),r("span",{class:"faint",children:l.until!==null&&mn(l.until-l.t)})]})},l.id))})})}function vo(){let{story:e}=v(),t=$(()=>{
let n=new Set(e.spans.processes.map(a=>a.name)),o=({user:a,writer:l,object:u})=>a&&!a.startsWith("system:")&&!n.has(l)&&!u.routine,s=e.changes.filter(o).map(a=>({
...a,text:a.summary||a.op})),i=e.spans.faults.map(a=>({...a,icon:"fault"})),c=e.restarts.map(a=>({...a,icon:"restart"}));return[...s,...i,...c].sort((a,l)=>a.t-
l.t)},[e.edition]);return r(P,{title:"Highlights",class:"steps highlights",children:r(ie,{entries:t,name:"Highlights",empty:"No user changes, faults or restarts\
 so far.",class:"",children:({icon:n,object:o,text:s})=>r("span",{class:"what",children:[n&&r(E,{name:n}),o&&r(N,{object:o})," ",r("span",{class:o&&"faint",children:s})]})})})}function Be({title:e,onClose:t,children:n}){let o=O();return R(()=>o.current.showModal(),[]),r("dialog",{ref:o,"aria-label":e,onClose:t,children:[r("div",{class:"\
title",children:[r("h2",{children:e}),r(A,{icon:"close",label:"Close",onClick:()=>o.current.close()})]}),n]})}function We({about:e,object:t}){let{server:n}=v(),[o,s]=C(null),i=n.actions.filter(a=>a.about.includes(e)),c=[...new Set(i.map(a=>a.button))];return r(y,{children:[
c.map(a=>r("button",{class:"button",disabled:!!n.trouble,onClick:()=>s(a),children:[a,"\u2026"]})),o&&r(Be,{title:t?`${o}: ${t.kind} ${t.name}`:o,onClose:()=>s(
null),children:r(wo,{actions:i.filter(a=>a.button===o),object:t})})]})}function wo({actions:e,object:t}){let[n,o]=C(0);return r(y,{children:[e.length>1&&r("labe\
l",{class:"field",children:["Action",r("select",{value:n,onChange:s=>o(Number(s.target.value)),children:e.map((s,i)=>r("option",{value:i,children:s.title}))})]}),
r(ko,{action:e[n],object:t},n)]})}function ko({action:e,object:t}){let{story:n,server:o,moment:s,go:i}=v(),c=n.spans.processes.filter(_=>F(_,n.end)).map(_=>_.name),
a=[...new Set(c)].sort(),l=t?{kind:t.kind.toLowerCase(),namespace:t.namespace,name:t.name,component:t.name}:{component:a[0]??""},[u,f]=C({...Object.fromEntries(
e.fields.map(_=>[_.name,_.preset])),...l,replicas:String((t&&s.look(t)?.replicas)??1)}),[d,b]=C({});H(()=>{let _=!0,g=h=>_&&b({...h,values:u});return o.act(e.name,
u,!1).then(g,h=>g({output:h.message,failed:!0})),()=>_=!1},[u]);let p=d.command&&d.values===u&&!d.isRunning;return r("form",{onSubmit:async _=>{if(_.preventDefault(),
!p)return;b({command:d.command,isRunning:!0}),i({t:null});let g=await o.act(e.name,u,!0).catch(h=>({output:h.message,failed:!0}));b({command:d.command,...g,values:u})},
children:[e.fields.map(({name:_,label:g})=>{let h=w=>f({...u,[_]:w.target.value});return _==="component"&&t?null:r("label",{class:"field",children:[g,_==="compo\
nent"?r("select",{value:u[_],onChange:h,children:a.map(w=>r("option",{children:w},w))}):r("input",{value:u[_],onInput:h,autofocus:!0})]})}),d.command&&r("pre",{
class:"command",children:d.command}),r("pre",{role:"status",class:d.failed?"output bad":"output",children:d.isRunning?"Running\u2026":d.output}),r("button",{class:"\
button primary","aria-disabled":!p,children:"Run"})]})}var St="argosy-theme",{dataset:we}=document.documentElement;function vn(){kn(e=>e.getItem(St)&&(we.theme=e.getItem(St)))}function wn(){let e=we.theme?we.theme===
"dark":matchMedia("(prefers-color-scheme: dark)").matches;we.theme=e?"light":"dark",kn(t=>t.setItem(St,we.theme)),dispatchEvent(new Event("themechange"))}function kn(e){
try{e(localStorage)}catch{}}var yn="input, select, dialog",yo="button, summary, .scroll[tabindex], pre[tabindex]";function ce(e){let t=O();t.current=e,R(()=>{let n=o=>{let s=t.current[o.key];
!s||o.defaultPrevented||o.ctrlKey||o.metaKey||o.altKey||o.target.closest(o.key===" "?`${yn}, ${yo}`:yn)||(o.preventDefault(),s(o))};return addEventListener("key\
down",n),()=>removeEventListener("keydown",n)},[])}var So=4e3,xo=[["Space","Play or pause (unless a pane that scrolls has focus)"],["\u2190 \u2192","Move back or forward in time"],[", .","Previous or next change\
 (of the selected object, if any)"],["Home End","Go to the start or end (when the timeline has focus)"],["F","Go to the failure"],["+ \u2212 0","Zoom in, zoom o\
ut, or show the whole run"],["/","Search"],["Esc","Close the object details"]];function Sn(){let{story:e,place:t,go:n}=v(),[o,s]=C(!1),i=O();ce({"/":()=>i.current.
select(),"?":()=>s(!0)});let c=$(()=>[...new Set([...e.sorted.map(a=>a.namespace),t.namespace])].filter(Boolean),[e.sorted,t.namespace]);return r("header",{children:[
r("span",{class:"brand",children:"Argosy"}),r("h1",{title:e.about.title,children:e.about.title.replace(/^\S+?\.py::/,"")}),r(Co,{}),r("div",{class:"tools",children:[
e.about.live&&r(We,{about:"cluster"}),r("select",{"aria-label":"Namespace",value:t.namespace,onChange:a=>n({namespace:a.target.value}),children:[r("option",{value:"",
children:"All namespaces"}),c.map(a=>r("option",{children:a},a))]}),r("input",{ref:i,type:"search","aria-label":"Search",placeholder:"Search",value:t.search,onInput:a=>n(
{search:a.target.value})}),r($o,{}),r(A,{icon:"theme",label:"Switch between light and dark",onClick:wn}),r(A,{icon:"keyboard",label:"Keyboard shortcuts",onClick:()=>s(
!0)})]}),r(Mo,{}),o&&r(Be,{title:"Keyboard shortcuts",onClose:()=>s(!1),children:r("dl",{class:"keys",children:xo.map(([a,l])=>r(y,{children:[r("dt",{children:a.
split(" ").map(u=>r("kbd",{children:u}))}),r("dd",{children:l})]}))})})]})}function Mo(){let{story:e,server:t,place:n,chosen:o,unknown:s}=v(),i=[t?.trouble,s&&`${t?.
trouble?"":`${s}. `}Objects are shown as they were last seen.`,e.about.truncated&&`This recording is truncated at ${D(e.end)}. What happened later is missing.`,
n.t<0&&"The link's moment is earlier than this timeline, so its start is shown.",n.object&&!o&&`The link selects ${n.object}, but no such object was recorded.`].
filter(Boolean);return i.length>0&&r("p",{class:"trouble",role:"alert",children:i.join(" ")})}function Co(){let{story:e,server:t,place:n}=v(),o=e.spans.steps.filter(
c=>c.depth===0),[s,i]=["none","Recording"];return e.about.live&&t.trouble?[s,i]=["bad","Disconnected"]:e.about.live&&He(e,t,e.end)?[s,i]=["bad","Not responding"]:
e.about.live?[s,i]=n.t===null?["ok","Live"]:["busy","Showing the past"]:e.failure?[s,i]=["bad","Failed"]:e.about.truncated?[s,i]=["busy","Truncated"]:o.length&&
o.every(c=>c.tone==="ok")&&([s,i]=["ok","Passed"]),r("span",{class:`badge ${s}`,children:[s!=="none"&&r(E,{name:s}),i]})}function $o(){let{story:e,place:t,t:n}=v(),
[o,s]=C(null);H(()=>{let a=o&&setTimeout(()=>s(null),So);return()=>clearTimeout(a)},[o]);let i=async()=>{let a=new URL(ve(e,{...t,t:n}),location.href).href;e.about.
live&&t.t===null||history.replaceState(null,"",a);try{await navigator.clipboard.writeText(a),s(t)}catch{history.replaceState(null,"",a)}},c=o===t;return r(A,{icon:c?
"check":"link",label:c?"Copied":"Copy a link to this moment",onClick:i})}var xn="While the pod exists, kubectl logs shows more.";function xt(e,t,n){let{story:o,passes:s}=v();return $(()=>t().filter(i=>e?i.object===e:s(i.object,n(i))),
[e,s,o.edition])}function Ke({object:e}){let{story:t}=v(),o=xt(e,()=>[...e?.changes??t.changes.filter(i=>i.op!=="found"&&!i.object.routine),...t.refusals,...t.warnings].
sort((i,c)=>i.t-c.t),s=>`${s.writer} ${s.summary??s.message}`);return r(ie,{entries:o,name:"Changes",empty:"No changes.",class:"changes",children:s=>r(y,{children:[
r("span",{class:"who clip",title:s.user,children:s.writer||(s.op==="found"?"before the recording":"unknown writer")}),!e&&r("span",{class:"about clip",children:s.
object&&r(N,{object:s.object})}),s.op?r("span",{class:"what",children:[s.op!=="changed"&&r("b",{children:[s.op==="found"?"already existed":s.op," "]}),s.summary]}):
r("span",{class:"what",children:[r("b",{class:s.usual?"faint":"bad",children:[!s.usual&&r(E,{name:"bad"}),s.code?`rejected with ${s.code}`:"warning",": ",s.what]}),
r("span",{class:"faint reason",title:s.message,children:s.message})]})]})})}function ze({object:e}){let{story:t}=v(),n=xt(e,()=>(e??t).events,o=>`${o.reason} ${o.
text}`);return r(ie,{entries:n,name:"Events",empty:"No events.",class:"events",children:o=>r(y,{children:[r("span",{class:o.warning?"who clip bad":"who clip",title:`${o.
reason}, from ${o.source}`,children:[o.warning&&r(E,{name:"bad",label:"Warning"}),o.reason]}),!e&&r("span",{class:"about clip",children:o.object&&r(N,{object:o.
object,tab:"events"})}),r("span",{class:"what",children:[o.text,o.count>1&&r("span",{class:"faint",children:[" \xD7",o.count]})]})]})})}function qe({object:e}){
let{story:t,place:n}=v(),o=xt(e,()=>(e??t).logs,i=>`${i.source} ${i.text}`),s="No log lines were recorded.";return!o.length&&!e&&t.logs.length&&(s="No recorded \
log line matches the filters.",n.search&&t.logs.some(i=>i.cut)&&(s+=` Some logs are incomplete. ${xn}`)),r(ie,{entries:o,name:"Logs",empty:s,class:"logs",children:(i,c)=>r(
y,{children:[c?.source===i.source&&c.object===i.object?r("span",{class:"who same"}):r("span",{class:"who clip",title:i.source,children:!e&&i.object?r(N,{object:i.
object,tab:"logs",isBare:!0}):i.source}),r("span",{class:"what",children:[i.cut&&r("span",{class:"cut",children:["Earlier lines were not recorded. ",xn]}),i.text]})]})})}var Eo=["custom","Deployment","StatefulSet","DaemonSet","CronJob","Job","ReplicaSet","ReplicationController"],Oo=["EndpointSlice","Endpoints","ControllerRevisio\
n"],Mn=6;function Cn(){let{moment:e,shows:t,place:n}=v(),o=l=>!l.system||n.namespace||n.search||bt.includes(e.look(l).tone),s=l=>!e.owner(l)&&o(l),i=(l,u=0)=>t(
l)||u<Mn&&e.owned(l).some(f=>i(f,u+1)),c=Eo.flatMap(l=>e.all(l)).filter(l=>s(l)&&i(l)),a=e.all("Pod").filter(l=>s(l)&&t(l));return r(P,{title:"Workloads",children:[
!c.length&&!a.length&&r("p",{class:"empty",children:"No workloads at this time."}),r(L,{items:c,limit:8,toneOf:l=>e.look(l).tone,children:l=>r("div",{class:"car\
d",children:r($n,{object:l,depth:0})},l.id)}),a.length>0&&r("div",{class:"card",children:[r("div",{class:"row kind",children:"Pods without an owner"}),r(ne,{pods:a})]})]})}
function $n({object:e,depth:t}){let{moment:n}=v(),o=t<Mn?n.owned(e):[],s=o.filter(c=>c.kind==="Pod"),i=o.filter(c=>c.kind!=="Pod"&&!Oo.includes(c.kind));return r(
y,{children:[r(ke,{object:e,showsNamespace:t===0}),o.length>0&&r("div",{class:"owned",children:[r(L,{items:i,limit:8,toneOf:c=>n.look(c).tone,children:c=>r($n,{
object:c,depth:t+1},c.id)}),r(ne,{pods:s,prefix:`${e.name}-`})]})]})}function ke({object:e,showsNamespace:t,isBare:n}){let o=v().moment.look(e);return r("div",{
class:"row",children:[r(N,{object:e,isBare:n}),r("span",{class:"faint clip note",title:o.note,children:[t&&e.namespace,o.note].filter(Boolean).join(" \xB7 ")}),
r(X,{look:o})]})}function ne({pods:e,prefix:t,limit:n=8}){let{moment:o}=v();if(!e.length)return null;let s=(i,c)=>e.length>n?c:i.id;return r("div",{class:"chips",
children:r(L,{items:e,limit:n,toneOf:i=>o.look(i).tone,children:(i,c)=>r(Ie,{object:i,prefix:t},s(i,c))})})}var En={tone:"busy",word:"not ready"};function On(){let{moment:e,shows:t,place:n}=v(),o=i=>!i.system||n.namespace||n.search,s=[...e.all("Ingress"),...e.all("Ser\
vice")].filter(i=>t(i)&&o(i));return s.length?r(P,{title:"Services",children:r(L,{items:s,limit:6,children:i=>r("div",{class:"card",children:[r(ke,{object:i,showsNamespace:!0}),
r(Mt,{object:i})]},i.id)})}):null}function Mt({object:e}){let{moment:t}=v(),n=t.targets(e),{selector:o,external:s}=t.look(e);if(s)return null;let i=o?`No endpoi\
nts for ${o}`:"No endpoints";return r("div",{class:"chips targets",children:[r(E,{name:"arrow",label:"routes to"}),!n.length&&r(X,{look:{tone:"busy",word:i}}),r(
L,{items:n,limit:8,toneOf:({ready:c})=>c?"ok":"busy",children:({object:c,address:a,ready:l})=>c?r(Ie,{object:c,instead:l?null:En},c.id):r("span",{class:l?"chip":
"chip busy",children:[a," ",!l&&r("span",{class:"word",children:e.kind==="Ingress"?"missing":En.word})]},a)})]})}function Xe({name:e,tabs:t,chosen:n,onChoose:o}){let s=an(),i=t.find(a=>a.id===n)??t.find(a=>a.id!=="cause");return r(y,{children:[r("div",{role:"tablist","aria\
-label":e,onKeyDown:a=>{let l={ArrowLeft:-1,ArrowRight:1}[a.key];if(!l)return;a.preventDefault();let u=(t.indexOf(i)+l+t.length)%t.length;o(t[u].id),a.currentTarget.
children[u].focus()},children:t.map(a=>r("button",{id:`${s}-${a.id}`,role:"tab","aria-selected":a===i,"aria-controls":s,tabIndex:a===i?0:-1,onClick:()=>o(a.id),
children:[a.name,a.count>0&&r("span",{class:"faint",children:[" ",a.count]})]},a.id))}),r("div",{id:s,role:"tabpanel","aria-labelledby":`${s}-${i.id}`,children:i.
body},i.id)]})}var Po=/^[A-Za-z_/][\w./@-]*(?:[ :=][\w./@=-]+)*$/,To=/^(?:true|false|null|yes|no|on|off|y|n)$/i,Ao=/^\S.*\n(?:.*\n)*.+\n?$/,No=["name","type"],Lo=["apiVersion",
"kind","metadata"],Ct=e=>typeof e=="object"&&e!==null&&!Array.isArray(e),ye=e=>typeof e=="object"&&e!==null&&Object.keys(e).length>0,Pn=(e,t)=>e&&Object.hasOwn(
e,t)?e[t]:void 0;function $t(e,t,n){return Tn(e,t,"",n).map(s=>({key:"",value:"",...s}))}function Ge(e){return typeof e=="string"?Po.test(e)&&!To.test(e)?e:JSON.
stringify(e):e===null||typeof e!="object"?String(e):Array.isArray(e)?"[]":"{}"}function Io(e,t){return e===void 0?"+":t===void 0?"-":" "}function Tn(e,t,n,o,s){
let i=new Set([...Object.keys(t??{}),...Object.keys(e??{})]),c=(n?[s]:Lo).filter(a=>i.has(a));return[...new Set([...c,...i])].flatMap(a=>{let l=Ve(`${Ge(a)}:`,Pn(
e,a),Pn(t,a),n,o);return o&&a!==s&&l.every(u=>u.mark===" ")?[]:l})}function Ro(e=[],t=[],n,o){let s=l=>u=>new Set(u.map(f=>f?.[l]).filter(Boolean)).size===u.length,
i=No.find(l=>[e,t].every(s(l))),[c,a]=[e,t].map(l=>new Map(l.map((u,f)=>[i?u[i]:f,u])));return[...new Set([...a.keys(),...c.keys()])].flatMap(l=>{let u=Ve("-",c.
get(l),a.get(l),n,o,i);return o&&u.every(f=>f.mark===" ")?[]:u})}function Ve(e,t,n,o,s,i){let c=Io(t,n),a=n===void 0?t:n,l=ye(t)?ye(n)&&Ct(t)===Ct(n):!ye(n);if(c===
" "&&(!l||!ye(a)&&Ge(t)!==Ge(n)))return[...Ve(e,t,void 0,o),...Ve(e,void 0,n,o)];if(typeof a=="string"&&Ao.test(a)){let f=a.replace(/\n$/,"").split(`
`);return[{mark:c,indent:o,key:e,value:a.endsWith(`
`)?"|":"|-"},...f.map(b=>({mark:c,indent:`${o}  `,value:b}))]}if(!ye(a))return[{mark:c,indent:o,key:e,value:Ge(a)}];if(!Ct(a))return[{mark:c,indent:o,key:e},...Ro(
t,n,e==="-"?`${o}  `:o,s)];let u=Tn(t,n,`${o}  `,s,i);return e!=="-"||u[0]?.mark!==c?[{mark:c,indent:o,key:e},...u]:u.with(0,{...u[0],indent:`${o}- `})}var Do={found:"Already existed",created:"Created",changed:"Changed",deleted:"Deleted"},Et={"+":"ins","-":"del"," ":"span"};function Ot({object:e,isBrief:t}){let{
story:n,t:o,go:s}=v(),[i,c]=C({});H(()=>{let p=!0;return n.versions(e).then(m=>p&&c({object:e,versions:m})),()=>p=!1},[e,e.changes.length]);let a=B(e.changes,o)-
1,[l,u,f]=[-1,0,1].map(p=>e.changes[a+p]),d=$(()=>{if(i.object!==e||!u)return[];let p=Math.min(a,i.versions.length-1),[m,_]=[p-1,p].map(g=>Uo(i.versions[g],t));
return m?$t(m,_,t):$t(_,_,!1)},[i,e,a,t]);if(!u)return null;let b=t||u.op==="deleted";return r("div",{class:t?"version brief":"version",children:[r("div",{class:"\
byline",children:[r("p",{children:[Do[u.op]," at ",r(G,{t:u.t}),u.writer&&r(y,{children:[" by ",r("b",{children:u.writer})]}),r("span",{class:"faint",children:[
u.user&&!u.user.endsWith(u.writer)&&` as ${u.user}`," \xB7 revision ",u.revision]})]}),r(A,{icon:"previous",label:"Previous version",disabled:!l,onClick:()=>s({
t:l.t})}),r(A,{icon:"next",label:"Next version",disabled:!f,onClick:()=>s({t:f.t})})]}),r("div",{class:b?"scroll yaml":"scroll yaml current",tabIndex:0,role:"gr\
oup","aria-label":t?"Diff":"YAML",onCopy:b?jo:void 0,children:r(L,{items:d,limit:500,children:({mark:p,indent:m,key:_,value:g})=>{let h=Et[p];return r(h,{class:"\
code",style:{"--indent":m.length},children:[m,r("span",{class:"key",children:_}),_&&g?` ${g}`:g]})}})})]})}function jo(e){let t=[...e.currentTarget.querySelectorAll(
".code")].filter(o=>getSelection().containsNode(o,!0));if(t.length<2)return;let n=o=>Object.keys(Et).find(s=>Et[s]===o.localName);e.clipboardData.setData("text/\
plain",t.map(o=>`${n(o)} ${o.textContent}`).join(`
`)),e.preventDefault()}function Uo(e,t){if(!e||!t)return e??void 0;let{resourceVersion:n,generation:o,annotations:s,...i}=e.metadata,{"kubectl.kubernetes.io/las\
t-applied-configuration":c,...a}=s??{};return{...e,metadata:Object.keys(a).length?{...i,annotations:a}:i}}function An({object:e}){let{story:t,moment:n,place:o,go:s}=v(),i=n.look(e),c=Fo(e),a=()=>s({object:""});ce({Escape:a});let l=r(y,{children:[r(Ot,{object:e,isBrief:!0}),
r("h3",{class:"divider",children:"All changes"}),r(Ke,{object:e},e.id)]}),u=[{id:"history",name:"History",count:e.changes.length,body:l},{id:"yaml",name:"YAML",
body:r(Ot,{object:e})},{id:"events",name:"Events",count:e.events.length,body:r(ze,{object:e},e.id)}];return e.kind==="Pod"&&u.push({id:"logs",name:"Logs",count:e.
logs.length,body:r(qe,{object:e},e.id)}),r("aside",{ref:c,class:"inspector","aria-label":"Object",tabIndex:-1,children:[r("div",{class:"title",children:[r("h2",
{"aria-live":"polite",children:[r("span",{class:"kind",children:e.kind})," ",e.name]}),r(A,{icon:"close",label:"Close the object details",onClick:a})]}),r("div",
{class:"facts",children:i?r(Ho,{object:e,look:i}):r(Bo,{object:e})}),i&&t.about.live&&r("div",{class:"chips actions",children:r(We,{about:e.kind,object:e},e.id)}),
r(Xe,{name:"Object details",tabs:u,chosen:o.tab,onChoose:f=>s({tab:f})})]})}function Fo(e){let t=O(),n=O();return R(()=>{let o=document.activeElement;o.tagName===
"BUTTON"&&(t.current.contains(o)||(n.current=o),t.current.focus())},[e]),R(()=>()=>queueMicrotask(()=>n.current?.focus()),[]),t}function Ho({object:e,look:t}){let{
story:n,moment:o}=v(),[s,i]=[n.objects[t.owner],n.objects[t.node]],c=n.failure&&n.findings[0]?.object===e.id,a=wt().items.find(l=>[l.object,l.culprit].includes(
e.id));return r(y,{children:[r("p",{class:"line",children:[r(X,{look:t}),e.namespace&&r("span",{class:"faint",children:["in ",e.namespace]}),i&&r("span",{children:[
r("span",{class:"faint",children:"on"})," ",r(N,{object:i,isBare:!0})]}),s&&r("span",{children:[r("span",{class:"faint",children:"owned by"})," ",r(N,{object:s})]})]}),
a&&r("div",{class:"why",children:[r("b",{children:kt(a,e)}),!c&&r(ae,{text:a.evidence})]}),["Service","Ingress"].includes(e.kind)&&r(Mt,{object:e}),e.kind==="No\
de"&&r(ne,{pods:o.podsOn(e)})]})}function Bo({object:e}){let{t}=v(),n=Z(e.changes,t),o=e.changes.find(s=>s.t>t);return r("p",{class:"line",children:[r(X,{look:{
tone:"idle",word:n?"Deleted":"Does not exist"}}),o&&r("span",{children:[r("span",{class:"faint",children:"created at"})," ",r(G,{t:o.t})]})]})}function Nn(){let{story:e,moment:t,shows:n}=v(),o=$(()=>{let i=e.changes.filter(c=>c.op!=="found"&&!c.object.routine);return new Set(i.map(c=>c.object.kind))},[
e.edition]),s=$(()=>{let i=t.objects.filter(n),c=[...Map.groupBy(i,l=>l.kind)],a=([l,u])=>2*o.has(l)+u.some(f=>f.custom||f.namespace);return c.sort((l,u)=>a(u)-
a(l)||l[0].localeCompare(u[0]))},[t,n]);return r("div",{class:"scroll objects",children:[!s.length&&r("p",{class:"empty padded",children:"No matching objects at\
 this time."}),s.map(([i,c])=>r(P,{title:i,aside:W(c.length),children:r(L,{items:c,limit:o.has(i)?12:3,toneOf:a=>t.look(a).tone,children:a=>r(ke,{object:a,showsNamespace:!0,
isBare:!0},a.id)})},i))]})}var Ye=[],Je=class{#e;#n=new Map;#t=new Map;#o=new Map;constructor(t,n){this.story=t,this.#e=t.looksAt(n),this.objects=t.sorted.filter(o=>this.#e[o.id]);for(let o of this.
objects){let s=this.#e[o.id];Pt(this.#o,o.custom?"custom":o.kind,o),s.owner!==void 0&&Pt(this.#n,s.owner,o),s.node!==void 0&&Pt(this.#t,s.node,o)}}look(t){return this.#e[t.
id]}all(t){return this.#o.get(t)??Ye}owner(t){let n=this.story.objects[this.look(t)?.owner];return n&&this.look(n)?n:void 0}owned(t){return this.#n.get(t.id)??Ye}podsOn(t){
return this.#t.get(t.id)??Ye}targets(t){let n=new Map;for(let o of[t,...this.owned(t)])for(let[s,i]of this.look(o)?.targets??Ye){let c=typeof s=="number";n.set(
s,c?{object:this.story.objects[s],ready:i}:{address:s,ready:i})}return[...n.values()]}};function Pt(e,t,n){let o=e.get(t);o?o.push(n):e.set(t,[n])}function Ln({
namespace:e,search:t}){let n=t.toLowerCase().split(/\s+/).filter(Boolean);return(o,s="")=>{if(e&&o?.namespace&&o.namespace!==e)return!1;if(!n.length)return!0;let i=`${o?
`${o.kind}/${o.name} ${o.namespace}`:""} ${s}`.toLowerCase();return n.every(c=>i.includes(c))}}var Ze=class{constructor(t,n){this.image=new ImageData(t,n),this.width=t,this.data=new Uint32Array(this.image.data.buffer)}fill(t,n,o,s,i){for(let c=o;c<o+i;c++){
let a=c*this.width+n;for(let l=a;l<a+s;l++)this.data[l]=t}}outline(t,n,o,s,i){this.fill(t,n,o,s,1),this.fill(t,n,o+i-1,s,1),this.fill(t,n,o,1,i),this.fill(t,n+s-
1,o,1,i)}cross(t,n,o,s,i){for(let c=0;c<s-1;c++){let a=Math.round(c*(i-2)/(s-2));this.fill(t,n+c,o+a,2,2),this.fill(t,n+s-2-c,o+a,2,2)}}};function In(e){let t=[
1,3,5].map(n=>parseInt(e.slice(n,n+2),16));return new Uint32Array(Uint8Array.of(...t,255).buffer)[0]}var Wo=["sunken","mark","busy","bad","faint","accent"],Qe=2,Y=2,Rn=11;function Dn({tiles:e}){let{moment:t,go:n,chosen:o,shows:s}=v(),[i,c]=De(),[a,l]=C(null),u=qo(),
f=Ko(e,c,t.story);R(()=>zo(i.current,f,e,t,o,u),[t,s,c,f.height,o,u]);let d=m=>{let[_,g]=[m.offsetX-Y,m.offsetY-Y],h=Math.floor(_/f.stepX),w=h<f.columns&&e[Math.
floor(g/f.stepY)*f.columns+h];if(!w)return null;let[M,x]=[_%f.stepX,g%f.stepY].map(oe=>Math.floor((oe-Qe)/f.cell));return M>=0&&M<f.side&&x>=0&&jn(w,f,t)[x*f.side+
M]||w.node},b=m=>{let _={ArrowLeft:-1,ArrowRight:1,ArrowUp:-f.columns,ArrowDown:f.columns}[m.key];if(!_)return;m.preventDefault();let g=e.findIndex(w=>w.node===
o),h=e[g<0?0:g+_];h&&n({object:h.node.key})},p=a&&t.look(a);return r("canvas",{ref:i,class:"map",width:f.width,height:f.height,style:{height:`${f.height}px`},tabIndex:0,
role:"application","aria-label":`Map of ${K(e.length,"node")}. Use the arrow keys to select a node.`,title:p?`${a.kind} ${a.name}, ${z(p)}`:"",onPointerMove:m=>l(
d(m)),onClick:m=>d(m)&&n({object:d(m).key}),onKeyDown:b})}function Ko(e,t,n){let o=Math.max(4,n.about.most_pods),s=Math.min(Math.ceil(Math.sqrt(o)),Rn),i=Math.min(
Math.ceil(o/s),Rn),c=e.length*o>3e3?5:10,[a,l]=[s,i].map(f=>f*c-1+2*Qe+Y),u=Math.max(1,Math.floor((t-Y)/a));return{side:s,rows:i,cell:c,stepX:a,stepY:l,columns:u,
width:t,height:Math.ceil(e.length/u)*l+Y}}function jn({pods:e},{side:t,rows:n},o){return e.length<=t*n?e:vt(e,s=>o.look(s).tone).slice(0,t*n)}function zo(e,t,n,o,s,i){
if(!t.width)return;let c=new Ze(t.width,t.height),[a,l,u]=[t.stepX-Y,t.stepY-Y,t.cell-1],f=[];n.forEach((d,b)=>{let p=Y+b%t.columns*t.stepX,m=Y+Math.floor(b/t.columns)*
t.stepY;c.fill(i.sunken,p,m,a,l),jn(d,t,o).forEach((g,h)=>{let w=p+Qe+h%t.side*t.cell,M=m+Qe+Math.floor(h/t.side)*t.cell,{tone:x}=o.look(g);x==="ok"?c.fill(i.mark,
w,M,u,u):x==="busy"?c.outline(i.busy,w,M,u,u):x==="idle"?c.fill(i.faint,w,M+(u>>1),u,1):f.push(()=>c.cross(i.bad,w-2,M-2,u+4,u+4)),g===s&&f.push(()=>c.outline(i.
accent,w-2,M-2,u+4,u+4))});let{tone:_}=o.look(d.node);if(_!=="ok"&&c.outline(i[_],p,m,a,l),_==="bad"&&c.cross(i.bad,p,m,a,l),d.node===s)for(let g of[1,2])c.outline(
i.accent,p-g,m-g,a+2*g,l+2*g)});for(let d of f)d();e.getContext("2d").putImageData(c.image,0,0)}function qo(){let[e,t]=C();R(()=>(addEventListener("themechange",
t),()=>removeEventListener("themechange",t)),[]);let n=Re("(prefers-color-scheme: dark)");return $(()=>{let o=getComputedStyle(document.documentElement);return Object.
fromEntries(Wo.map(s=>[s,In(o.getPropertyValue(`--${s}`))]))},[e,n])}var Xo=12,Go={tone:"bad",word:"Not running"};function Fn(){let{moment:e,shows:t,place:n}=v(),o=n.search||n.namespace,s=u=>o?u.filter(f=>t(f)):u,i=e.all("Node").
map(u=>({node:u,pods:n.search&&t(u)?e.podsOn(u):s(e.podsOn(u))})).filter(({node:u,pods:f})=>f.length||t(u)),c=u=>u.node===void 0&&!u.process,a=s(e.all("Pod").filter(
u=>c(e.look(u)))),l=i.reduce((u,f)=>u+f.pods.length,0);return r(P,{title:"Nodes",aside:`${K(l,"pod")} on ${K(i.length,"node")}`,children:[i.length>Xo?r(y,{children:[
r(Yo,{tiles:i}),r(Dn,{tiles:i})]}):r("div",{class:"nodes",children:i.map(u=>r(Vo,{...u},u.node.id))}),a.length>0&&r("div",{class:"card unplaced",children:[r("di\
v",{class:"row kind",children:"Unscheduled pods"}),r(ne,{pods:a})]})]})}function Vo({node:e,pods:t}){let{story:n,moment:o,t:s}=v(),i=o.look(e),c=n.spans.processes.
findLast(u=>u.name===e.name&&u.t<=s),a=c&&!F(c,s),l=!a&&Z(n.usage,s)?.nodes[e.name];return r("div",{class:`card node ${a?"bad":i.tone}`,role:"group","aria-label":`\
Node ${e.name}`,children:[r("div",{class:"row",children:[r(N,{object:e,isBare:!0}),r("span",{class:"note"}),r(X,{look:i})]}),a&&r(X,{look:Go}),l&&r("div",{class:"\
usage",children:[r(Un,{name:"CPU",text:l.cpu.toFixed(2),share:l.cpu/i.cpu}),r(Un,{name:"Memory",text:dn(l.memory),share:l.memory/i.memory})]}),r(ne,{pods:t}),!t.
length&&r("p",{class:"empty",children:"No pods"})]})}function Un({name:e,text:t,share:n}){return r("span",{class:"meter",style:{"--share":Math.min(n||0,1)},children:[
e," ",t]})}function Yo({tiles:e}){let{moment:t}=v(),[n,o]=[new Map,new Map],s=(c,a)=>{c.has(a.word)?c.get(a.word).total++:c.set(a.word,{tone:a.tone,total:1})};for(let c of e){
s(n,t.look(c.node));for(let a of c.pods)s(o,t.look(a))}let i=(c,a)=>[...c].sort().map(([l,{tone:u,total:f}])=>r("span",{class:`swatch ${a} ${u}`,children:[W(f),
" ",a,f===1?"":"s"," ",l]}));return r("p",{class:"tally",children:[i(n,"node"),i(o,"pod")]})}var Jo=2;function Hn(){let{story:e}=v(),t=$(()=>Zo(e),[e.probed.length]);return t.length?r(P,{title:"Requests",aside:"in the whole run",children:t.map(({request:n,
sent:o,lost:s,bursts:i})=>r("div",{class:"card",role:"group","aria-label":n,children:[r("div",{class:"row",children:[r("span",{class:"clip",title:n,children:n}),
r("span",{class:"note"}),r(X,{look:{tone:s?"bad":"ok",word:`${W(s)} of ${W(o)} lost`}})]}),r(L,{items:i,limit:4,children:({t:c,total:a,error:l,object:u})=>r("p",
{class:"burst",children:[r(G,{t:c})," ",K(a,"request"),": ",l,u&&r(y,{children:[" ","\xB7 ",r(N,{object:u})]})]})})]},n))}):null}function Zo({probed:e,losses:t}){
let n=Map.groupBy(t,o=>o.request);return[...Map.groupBy(e,o=>o.request)].map(([o,s])=>{let i=n.get(o)??[],c=s.reduce((a,l)=>a+l.total,0);return{request:o,sent:c,
lost:i.length,bursts:Qo(i)}})}function Qo(e){let[t,n]=[[],new Map];for(let o of e){let s=`${o.object?.id} ${o.error}`;o.t-n.get(s)?.until<=Jo||(t.push({...o,total:0}),
n.set(s,t.at(-1))),n.get(s).until=o.t,n.get(s).total++}return t}function Bn(){let{story:e,t}=v(),n=[...e.spans.faults,...e.spans.gaps].filter(o=>F(o,t));return r("div",{class:"scroll overview",children:[n.map(o=>r("p",{class:"\
notice",children:[r(E,{name:"fault"}),o.text," ",r("span",{class:"faint",children:["since ",D(o.t)]})]})),r("div",{class:"columns",children:[r("div",{children:[
r(Hn,{}),r(Cn,{}),r(On,{})]}),r("div",{children:[r(Fn,{}),r(es,{})]})]})]})}function es(){let{story:e,t}=v(),n=Fe(e,t);if(!n.length)return null;let o=s=>F(s,t)?
"ok":"bad";return r(P,{title:"Processes",children:r("div",{class:"chips",children:r(L,{items:n,limit:24,toneOf:o,children:s=>r("span",{class:`chip ${o(s)}`,children:[
r(E,{name:o(s),label:F(s,t)?"running":void 0}),s.name,!F(s,t)&&r("span",{class:"word",children:s.text})]},s.name)})})})}var ts=[.01,.02,.05,.1,.2,.5,1,2,5,10,15,30,60,120,300,600,1800,3600,21600,86400],Wn=70,tt=14,Tt=4,ns=4;function Kn(e,t,n){let{steps:o,faults:s,gaps:i}=e.spans,
c=new Set(o.map(m=>m.parent)),a=o.filter(m=>!c.has(m.id)),l=e.events.filter(m=>m.warning),u=e.refusals.filter(m=>!m.usual),f=e.changes.filter(m=>m.op!=="found"&&
!m.object.routine),d=m=>[m.object?.name,m.text??m.message].filter(Boolean).join(": "),b=m=>[m.request,m.object?.name,m.error].filter(Boolean).join(": ");return[
["axis","",!0,()=>ss(n)],["steps","Test",o.length,()=>et(a,n,e.end)],...os(s).map((m,_)=>[_?`faults-${_}`:"faults",_?"":"Faults",!0,()=>et(m,n,e.end,"fault")]),
["requests","Lost requests",e.probed.length,()=>le(e.losses,n,"bad",b)],["gaps","Not recorded",i.length,()=>et(i,n,e.end)],["restarts","Restarts",e.restarts.length,
()=>le(e.restarts,n,"restart",d)],["refusals","Rejected",u.length,()=>le(u,n,"bad",d)],["warnings","Warnings",e.warnings.length,()=>le(e.warnings,n,"bad",d)],["\
events","Events",!0,()=>[le(e.events,n,"none",d),le(l,n,"bad",d)]],["changes","Changes",!0,()=>rs(f,n)],["chosen",t?.kind,!0,()=>t&&[et(as(t),n,e.end),is(t,n)]]].
filter(([,,m])=>m).map(([m,_,,g])=>({id:m,name:_,body:r("div",{class:`lane ${m}-lane`,children:n.width>0&&g()},m)}))}function os(e){let t=[];for(let n of e){let o=t.
find(s=>(s.at(-1).until??1/0)<n.t);o||t.length===ns?(o??t.at(-1)).push(n):t.push([n])}return t}var ue=(e,{from:t,span:n,width:o})=>(e-t)/n*o;function ss(e){let{
from:t,span:n,width:o}=e,s=ts.find(a=>a/n*o>=Wn)??n,i=Math.max(0,-Math.floor(Math.log10(s))),c=[];for(let a=Math.ceil(t/s);ue(a*s,e)<o-Wn/2;a++)c.push(r("span",
{class:"tick",style:{left:`${ue(a*s,e)}px`},children:D(a*s,i)}));return c}function et(e,t,n,o){let s=-1/0;return e.map(i=>{let c=Math.max(ue(i.t,t),0),a=Math.min(
ue(i.until??n,t),t.width);if(a<0||c>t.width||a<s+1&&i.tone!=="bad"&&!o)return null;s=a;let l=Math.max(a-c-1,o?tt+4:2);return r("span",{class:`bar ${i.tone}`,title:i.
text,style:{left:`${c}px`,width:`${l}px`},children:[l>tt&&r(E,{name:o??i.tone}),l>3*tt&&r("span",{class:"clip",children:i.text})]})})}function At(e,{from:t,span:n,
width:o},s){let i=[],c=B(e,t-1e-9);for(let a=0;a<o;a+=s){let l=B(e,t+(a+s)/o*n);l>c&&i.push({x:a,first:e[c],total:l-c}),c=l}return i}function le(e,t,n,o){return At(
e,t,n==="none"?Tt:tt).map(({first:s,total:i})=>r("span",{class:"mark","data-t":s.t,title:i>1?`${o(s)}
and ${i-1} more`:o(s),style:{left:`${ue(s.t,t)}px`},children:r(E,{name:n})}))}function rs(e,t){let n=At(e,t,Tt),o=Math.max(4,...n.map(s=>s.total));return n.map(
({x:s,total:i})=>r("span",{class:"column",title:K(i,"change"),style:{left:`${s}px`,"--share":Math.sqrt(i/o)}}))}function is(e,t){return At(e.changes,t,Tt).map(({
first:n})=>r("span",{class:"notch",style:{left:`${ue(n.t,t)}px`}}))}function as(e){let t=[];for(let{t:n,look:o}of e.changes){let s=t.at(-1),i=o&&(z(o)||e.name);
s?.until===null&&s.text===i||(s?.until===null&&(s.until=n),o&&t.push({t:n,until:null,text:i,tone:o.tone}))}return t}var cs=[.25,1,4,16],zn=.05,fe=2;function qn(){let{story:e,server:t,t:n,go:o,chosen:s,place:i}=v(),[c,a]=De(),{from:l,span:u,isZoomed:f,zoom:d,pan:b}=ls(Math.max(
e.end,zn),n),p=us(),m=e.about.live&&i.t===null,_=k=>{p.stop(),o({t:k>=e.end?null:Math.max(0,k)})},g=k=>_(Math.round(k*1e4)/1e4),h=k=>{let I=s?.changes??e.changes.
filter(j=>!j.object.routine),q=k>0?I[B(I,n)]:I.findLast(j=>j.t<n);q&&_(q.t)};ce({" ":()=>m?o({t:e.end}):p.toggle(),ArrowLeft:k=>g(n-u/(k.shiftKey?10:100)),ArrowRight:k=>g(
n+u/(k.shiftKey?10:100)),",":()=>h(-1),".":()=>h(1),"+":()=>d(fe),"=":()=>d(fe),"-":()=>d(1/fe),0:()=>d(0),f:()=>e.failure&&_(e.failure.t)});let w=k=>l+(k.clientX-
c.current.getBoundingClientRect().left)/a*u,M=k=>{c.current.setPointerCapture(k.pointerId);let I=k.target.closest("[data-t]");I?_(Number(I.dataset.t)):g(w(k))},
x=k=>c.current.hasPointerCapture(k.pointerId)&&g(w(k)),pe=k=>{k.preventDefault(),Math.abs(k.deltaX)>Math.abs(k.deltaY)?b(k.deltaX/a*u):d(fe**(-k.deltaY/200),w(k))},
oe=k=>{let I={Home:0,End:e.end}[k.key];I!==void 0&&_(I)},V=$(()=>Kn(e,s,{from:l,span:u,width:a}),[e.edition,s,l,u,a]),me=k=>({transform:`translateX(${(k-l)/u*a}\
px)`});return r("footer",{"aria-label":"Timeline",children:[r("div",{class:"controls",children:[r(A,{icon:"previous",label:"Previous change",onClick:()=>h(-1)}),
r(A,{icon:p.isOn?"pause":"play",label:p.isOn?"Pause":"Play",onClick:p.toggle}),r(A,{icon:"next",label:"Next change",onClick:()=>h(1)}),r("select",{"aria-label":"\
Speed",value:p.speed,onChange:k=>p.setSpeed(Number(k.target.value)),children:cs.map(k=>r("option",{value:k,children:[k,"\xD7"]}))}),r("span",{class:"now",children:[
r("b",{children:D(n)}),r("span",{class:"faint",children:[" ","of ",D(e.end)," \xB7 ",new Date((e.about.began+n)*1e3).toISOString().slice(11,19)," UTC"]})]}),e.failure&&
r("button",{class:"button","aria-label":"Go to the failure",onClick:()=>_(e.failure.t),children:[r(E,{name:"bad"})," ",r("span",{class:"wide",children:"Failure"})]}),
e.about.live&&!t.trouble&&r("button",{class:"button","aria-pressed":m,onClick:()=>_(e.end),children:m?"Live":"Go live"}),r(A,{icon:"minus",label:"Zoom out",disabled:!f,
onClick:()=>d(1/fe)}),r(A,{icon:"plus",label:"Zoom in",onClick:()=>d(fe)}),r(A,{icon:"fit",label:"Show the whole run",disabled:!f,onClick:()=>d(0)})]}),r("div",
{class:"lanes",children:[r("div",{class:"names","aria-hidden":"true",children:V.map(k=>r("div",{class:"clip",title:k.name,children:k.name},k.id))}),r("div",{ref:c,
class:"track",tabIndex:0,role:"slider","aria-label":"Time","aria-valuemin":0,"aria-valuemax":e.end,"aria-valuenow":n,"aria-valuetext":D(n),onPointerDown:M,onPointerMove:x,
onWheel:pe,onKeyDown:oe,children:[V.map(k=>k.body),e.failure&&r("div",{class:"failed",style:me(e.failure.t)}),r("div",{class:"cursor",style:me(n)})]})]})]})}function ls(e,t){
let[n,o]=C(null),{from:s,span:i}=n??{from:0,span:e},c=(a,l)=>o(l>=e?null:{from:Math.max(0,Math.min(a,e-l)),span:l});return H(()=>{(t<s||t>s+i)&&c(t-i/2,i)},[t]),
{from:s,span:i,isZoomed:n!==null,pan:a=>c(s+a,i),zoom(a,l=t){let u=Math.max(i/a,zn);c(l-(l-s)/i*u,u)}}}function us(){let{story:e,t,go:n}=v(),[o,s]=C(!1),[i,c]=C(
1),a=O();return a.current={t,isOn:o},H(()=>{if(!o)return;let u=performance.now(),f=requestAnimationFrame(function d(){if(!a.current.isOn)return;let b=performance.
now(),p=Math.round(a.current.t*1e3+(b-u)*i)/1e3;u=b,n({t:p<e.end?p:null}),p<e.end?f=requestAnimationFrame(d):s(!1)});return()=>cancelAnimationFrame(f)},[o,i]),{
isOn:o,speed:i,setSpeed:c,toggle:()=>{let u=t>=e.end||t===e.failure?.t;!o&&u&&n({t:0}),s(!o)},stop:()=>s(!1)}}function fs(){[...document.querySelectorAll("[role=tab][aria-selected=true]")].find(t=>t.offsetParent)?.focus()}function Xn({story:e,server:t}){let[n,o]=pn(e),[
,s]=C();H(()=>{t&&(t.onNews=()=>s({}))},[t]);let i=Re("(width < 900px)"),c=Math.max(0,Math.min(n.t??e.end,e.end)),a=$(()=>new Je(e,c),[B(e.changes,c),e.objects.
length]),l=$(()=>Ln(n),[n.namespace,n.search]),u=$(()=>p=>l(p,n.search&&z(a.look(p)??{})),[l,a]),f=e.byKey.get(n.object),d=He(e,t,c),b=[...i?[{id:"cause",name:e.
failure?"Cause":"Not ready",body:r(yt,{})}]:[],{id:"overview",name:"Overview",body:r(Bn,{})},{id:"objects",name:"Objects",body:r(Nn,{})},{id:"changes",name:"Cha\
nges",body:r(Ke,{})},{id:"events",name:"Events",body:r(ze,{})},{id:"logs",name:"Logs",body:r(qe,{})}];return r(ht.Provider,{value:{story:e,server:t,moment:a,t:c,
place:n,go:o,passes:l,shows:u,chosen:f,unknown:d},children:[r("button",{class:"button skip",onClick:fs,children:"Skip to the main view"}),r(Sn,{}),r("div",{class:[
"panes",f&&"inspecting",d&&"stale"].filter(Boolean).join(" "),children:[!i&&r("aside",{class:"side","aria-label":"What happened",children:r(yt,{})}),r("main",{children:r(
Xe,{name:"Views",tabs:b,chosen:n.view,onChoose:p=>o({view:p})})}),f&&r(An,{object:f})]}),r(qn,{})]})}var Gn="argosy-token",Nt="argosy-link",ps=[100,300,600,1e3],ms=3e4,ds=2e3,nt=class extends Error{message="Cannot reach argosy dashboard. If it has ended, start \
it again and open the URL that it prints."},Vn=()=>new URLSearchParams(location.hash.slice(1)),ot=class{trouble="";onNews=()=>{};#e;#n;#t=0;constructor(t){this.#e=
t;let n=Vn();if(n.get("token")){localStorage.setItem(Gn,n.get("token")),n.delete("token");let o=n.size?`#${n}`:localStorage.getItem(Nt)??"";localStorage.removeItem(
Nt),history.replaceState(null,"",location.pathname+o)}this.#n=localStorage.getItem(Gn),addEventListener("hashchange",()=>Vn().get("token")&&location.reload())}async connect(t){
for(await this.#s();!this.#e.edition;){if(this.trouble)throw new Error(this.trouble);t(),await this.#s()}this.#e.about.live&&this.#o()}act(t,n,o){let s={method:"\
POST",body:JSON.stringify({action:t,values:n})};return o?this.#r("run",s,[]):this.#r("command",s)}async#o(){let t=0;for(;!this.trouble||t>0&&t<ds;){try{await this.#s(),
t=0}catch(n){this.trouble=n.message,t=n instanceof nt?t+1:0}this.onNews()}}async#s(){let{parts:t,next:n,anew:o,actions:s,trouble:i}=await this.#r(`story?from=${this.#t}`);
if(o)throw location.reload(),new Error("The oldest data was dropped to stay within the size limit. Reloading\u2026");for(let c of t)this.#e.add(c);this.#t=n,this.
actions=s,this.trouble=i}async#r(t,n,[o,...s]=ps){let i={Authorization:`Bearer ${this.#n}`,"Content-Type":"application/json"},c=new AbortController,a=!n&&setTimeout(
()=>c.abort(),ms),l=await fetch(t,{...n,headers:i,signal:c.signal}).catch(()=>null);clearTimeout(a);let u=await l?.text().catch(()=>{});if(u===void 0){if(!o||c.
signal.aborted)throw new nt;return await new Promise(f=>setTimeout(f,o)),this.#r(t,n,s)}if(l.status===401&&!this.#e.edition&&localStorage.setItem(Nt,location.hash),
!l.ok)throw new Error(u);return JSON.parse(u)}};async function hs(e){vn();let t=i=>e.firstElementChild.textContent=i;t("Loading\u2026");let n=new Ne,o=document.getElementById("story"),s=o?null:new ot(n);try{o?
n.add(await Ae(o.textContent)):await s.connect(()=>t("Still waiting for the cluster's data. `argosy status` shows whether it runs."))}catch(i){t(i.message);return}
document.title=`${n.about.title} \xB7 Argosy`,e.replaceChildren(),Xt(r(Xn,{story:n,server:s}),e)}hs(document.getElementById("page"));})();
