/* Made by `make page`; do not edit. Sources: 1a6b5bf3c37f337528584ec3d3405d629cd359cf43fa4a0dec49f2b254fe38a6 */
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
(()=>{var S,St,Pn,ee,Ze,Se,Mt,ye,Ct,tt,Qe,$t,fe=Symbol.for("pv"),Me={},Ce=[],En=/^m(i|n|o|s|text|space)$/,Pt=Array.isArray,Et=Ce.slice,ne=Object.assign;function te(e){
e&&e.parentNode&&e.remove()}function ke(e,t,n,o,r){var i={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:fe,__v:r||++St,__i:-1,__u:0};return!r&&S.vnode&&S.
vnode(i),i}function M(e){return e.children}function we(e,t){this.props=e,this.context=t,this.__g=0}function oe(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&oe(e.__,e.__i+1)}function et(e){(8&e.__g||(e.__g|=8,ee.push(e),Se++))&&Ze==
S.debounceRendering||((Ze=S.debounceRendering)||queueMicrotask)(Ot)}function Ot(){try{for(var e,t,n,o,r,i,a,c=1;ee.length;)if(S.__k&&S.__k(),ee.length>c&&ee.sort(
Mt),e=ee.shift(),c=ee.length,e&&8&e.__g&&(r=e.__P)&&(o=(t=e.__v).__e,i=[],a=[],(n=ne({constructor:fe},t)).__v=t.__v+1,S.vnode&&S.vnode(n),nt(r,n,t,e.__n,r.namespaceURI,
32&t.__u?[o]:null,i,o||oe(t),32&t.__u,a),n.__v=t.__v,n.__.__k[n.__i]=n,Lt(i,n,a),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(l){return l&&(n.__e=l.__e)})}finally{(Se=ee.length)&&(Ze||queueMicrotask)(Ot)}}function At(e,t,n,o,r,i,a,c,l,p,f){var m,d,u,_,g,h,y,k=o.__k||Ce;for(Pt(
t)||(t=[t]),l=On(n,t,k,l,h=t.length),m=0;m<h;m++)(u=n.__k[m])!=null&&(d=~u.__i&&k[u.__i]||Me,u.__i=m,y=nt(e,u,d,r,i,a,c,l,p,f),_=u.__e,(d.ref!=u.ref||8&d.__u)&&
(d.ref&&ot(d.ref,null,u,d),u.ref&&f.push(u.ref,u.__c||_,u)),g=g||_,!(4&u.__u)||u.__v&&l&&l==d.__e&&typeof u.type=="function"?typeof u.type=="function"&&y!==void 0?
l=y:_&&(l=_.nextSibling):l=Nt(u,l,e,!d.__v),d.__&&(d.__=d.__e=null),u.__u&=-21);return n.__e=g,l}function On(e,t,n,o,r){var i,a,c,l,p,f,m,d,u,_=n.length,g=_,h=0,
y=0,k=e.__k=Array(r);for(i=0;i<r;i++)(a=t[i])!=null&&typeof a!="boolean"&&typeof a!="function"?(typeof a!="object"||a.constructor===String?a=k[i]=ke(null,a):Pt(
a)?a=k[i]=ke(M,{children:a}):a.constructor===fe&&a.__b?a=k[i]=ke(a.type,a.props,a.key,a.ref,a.__v):k[i]=a,l=i+h,a.__=e,a.__b=e.__b+1,c=null,~(p=a.__i=An(a,n,l,g))&&
(g--,(c=n[p])&&(c.__u|=2)),c&&c.__v?(a.__u|=16,p==l-1?h--:p==l+1?h++:p!=l&&(p>l?h--:h++,y=1)):(~p||(r>_?h--:r<_&&h++),typeof a.type!="function"&&(a.__u|=4))):k[i]=
null;if(y){for(f=[],m=[],i=0;i<r;i++)if((a=k[i])&&16&a.__u){for(h=0,d=f.length;h<d;)f[u=h+d>>1]<a.__i?h=u+1:d=u;f[h]=a.__i,m[i]=h+1}for(h=f.length;i--;)m[i]&&(m[i]==
h?h--:k[i].__u|=4)}if(g)for(i=0;i<_;i++)!(c=n[i])||2&c.__u||(c.__e==o&&(o=oe(c)),st(c,c));return o}function Nt(e,t,n,o){var r,i,a,c,l;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(r=e.__k)for(i=0;i<r.length;i++)(a=r[i])&&(a.__=e,t=Nt(a,t,n,!1));return t}for(t&&!t.parentNode&&(t=oe(e))&&!t.parentNode&&(t=null),
c=e.__e,l=t;l&&l.nodeType==8;)l=l.nextSibling;for(c!=l&&(!o&&n.moveBefore&&c.parentNode?n.moveBefore(c,t):n.insertBefore(c,t||null)),t=c;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function An(e,t,n,o){var r,i=e.key,a=e.type,c=t[n],l=c&&!(2&c.__u);if(c===null&&i==null||l&&i==c.key&&a==c.type)return n;if(o>(l?1:0)){for(r=n-1;r>=0;r--)if((c=
t[r])&&!(2&c.__u)&&i==c.key&&a==c.type)return r;for(r=n+1;r<t.length;r++)if((c=t[r])&&!(2&c.__u)&&i==c.key&&a==c.type)return r}return-1}function xt(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function be(e,t,n,o,r){var i,a;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.
cssText=o=""),o)for(t in o)n&&t in n||xt(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||xt(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(a=Qe[t]||(Qe[t]=Nn(t)),(e.__a||(e.__a={}))[t]=tt,i=t!=(t=t.replace(Ct,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,a,i):e.removeEventListener(t,a,i));else{if(r=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function Nn(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[ye]==null)t[ye]=tt++;else if(t[ye]<this.__a[e])return;return n(S.event?S.event(t):t)}}}function nt(e,t,n,o,r,i,a,c,l,p){var f,m,
d,u,_,g,h,y,k,x,w,R,F,V,v,E,D,K,J=t.type;if(t.constructor!==fe)return null;128&n.__u&&(l=32&n.__u,f=n.__c.__z)&&(t.__u|=l,m=i=[],f.nodeType==8?c=xe(f,i):i.push(
f),c=i[0]||c),(f=S.__b)&&f(t);e:if(typeof J=="function"){d=a.length;try{if(y=t.props,k=(f=J.prototype)&&f.render,x=(f=J.contextType)&&o[f.__c],w=f?x?x.props.value:
f.__:o,(u=n.__c)?(t.__c=u,2&u.__g&&(u.__g|=1)):(k?t.__c=u=new J(y,w):(t.__c=u=new we(y,w),u.constructor=J,u.render=Ln),x&&x.sub(u),u.state||(u.state={}),u.__n=o,
u.__g|=8,u.__h=[],u.__k=[]),k&&(u.__s||(u.__s=u.state),J.getDerivedStateFromProps&&(u.__s==u.state&&(u.__s=ne({},u.__s)),ne(u.__s,J.getDerivedStateFromProps(y,u.
__s)))),_=u.props,g=u.state,u.__v=t,n.__c){if(y!==_&&k&&!J.getDerivedStateFromProps&&u.componentWillReceiveProps&&u.componentWillReceiveProps(y,w),t.__v==n.__v&&
!(8&u.__g)||!(4&u.__g)&&u.shouldComponentUpdate&&u.shouldComponentUpdate(y,u.__s,w)===!1){t.__v!=n.__v&&(u.props=y,u.state=u.__s,u.__g&=-9),t.__e=n.__e,t.__k=n.
__k,t.__k.some(function(U){U&&(U.__=t)}),Ce.push.apply(u.__h,u.__k),u.__k=[],u.__h.length&&a.push(u),c=oe(n);break e}u.componentWillUpdate&&u.componentWillUpdate(
y,u.__s,w),k&&u.componentDidUpdate&&u.__h.push(function(){u.componentDidUpdate(_,g,h)})}else k&&!J.getDerivedStateFromProps&&u.componentWillMount&&u.componentWillMount(),
k&&u.componentDidMount&&u.__h.push(u.componentDidMount);u.context=w,u.props=y,u.__P=e,u.__g&=-5,R=S.__r,F=k?1:25;do u.__g&=-9,R&&R(t),f=u.render(u.props,u.state=
u.__s,u.context);while(8&u.__g&&--F);k&&(Ce.push.apply(u.__h,u.__k),u.__k=[]),u.state=u.__s,u.getChildContext&&(o=ne({},o,u.getChildContext())),k&&n.__c&&u.getSnapshotBeforeUpdate&&
(h=u.getSnapshotBeforeUpdate(_,g)),V=f&&f.type===M&&f.key==null?f.props.children:f,y.__P&&(f=c,r=(e=y.__P).namespaceURI,l=i=null,n.props&&n.props.__P!=e&&(n.__k.
some(function(U){U&&st(U,U)}),n.__k=null),c=n.__k&&oe(n,0)),c=At(e,V,t,n,o,r,i,a,c,l,p),y.__P&&(t.__e=null,c=f),t.__u&=-161,m&&m.some(te),u.__h.length&&a.push(u),
1&u.__g&&(u.__g&=-4)}catch(U){if(a.length=d,t.__v=null,l||i)if(U&&U.then){if(t.__u|=128|l,i){for(~(D=i.indexOf(c||void 0))||(D=i.length);(K=i[D-1])&&K.nodeType==
8;)D--;for(;D<i.length;D++)if(K=i[D])if(i[D]=null,v){if(K==E)break}else{if(K.nodeType!=8)break;K.data.startsWith("$s")&&(E=xe(v=K))}}if(!v){for(;c&&c.nodeType==
8&&c.nextSibling;)c=c.nextSibling;v=c}(f=xe(v=t.__c.__z||(t.__c.__z=v)))?(t.__e=v,c=f):t.__e=c,c=c&&c.nextSibling}else i&&i.some(te);else t.__e=n.__e;t.__k||(t.
__k=n.__k||[]),t.__k.some(function(wt){wt&&(wt.__=t)}),U&&U.then||Tt(t),(f=n.__c)&&f.__v!=t&&((t.__c=f).__v=t),S.__e(U,t,n)}}else c=t.__e=Tn(n.__e,t,n,o,r,i,a,l,
p,e);return(f=S.diffed)&&f(t),c}function xe(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.data.startsWith(
"$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function Tt(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(Tt))}function Lt(e,t,n){for(var o=0;o<
n.length;)ot(n[o++],n[o++],n[o++]);S.__c&&S.__c(t,e),e.some(function(r){try{e=r.__h,r.__h=[],e.some(function(i){i.call(r)})}catch(i){S.__e(i,r.__v)}})}function Tn(e,t,n,o,r,i,a,c,l,p){
var f,m,d,u,_,g,h,y,k=n.props||Me,x=t.props,w=t.type;if(w=="svg"?r="http://www.w3.org/2000/svg":w=="math"?r="http://www.w3.org/1998/Math/MathML":r||(r="http://w\
ww.w3.org/1999/xhtml"),i){for(f=0;f<i.length;f++)if((_=i[f])&&(w?_.localName==w:_.nodeType==3)){e=_,i[f]=null;break}}if(!e){if(y=p.ownerDocument||document,!w)return y.
createTextNode(x);e=y.createElementNS(r,w,x.is?x:p),c&&(S.__m&&S.__m(t,i),c=!1),i=null}if(w){if(p=w=="template"&&e.content||e,i=w=="textarea"&&x.defaultValue!=null?
null:i&&Et.call(p.childNodes),!c&&i)for(k={},f=0;f<e.attributes.length;f++)k[(_=e.attributes[f]).name]=_.value;for(f in k)_=k[f],f=="dangerouslySetInnerHTML"?d=
_:f=="children"||f in x||f=="value"&&"defaultValue"in x||f=="checked"&&"defaultChecked"in x||be(e,f,null,_,r);for(f in x)_=x[f],f=="children"?u=_:f=="dangerousl\
ySetInnerHTML"?m=_:f=="value"?g=_:f=="checked"?h=_:c&&typeof _!="function"||k[f]===_||be(e,f,_,k[f],r);m?(c||d&&(m.__html==d.__html||m.__html==e.innerHTML)||(e.
innerHTML=m.__html),t.__k=[]):(d&&(e.textContent=""),(w=="foreignObject"||r=="http://www.w3.org/1998/Math/MathML"&&En.test(w))&&(r="http://www.w3.org/1999/xhtml"),
At(p,u,t,n,o,r,i,a,i?i[0]:n.__k&&oe(n,0),c,l),i&&i.some(te)),c&&w!="textarea"||(f="value",w=="progress"&&g==null?e.removeAttribute(f):g==null||g===e[f]&&(w!="pr\
ogress"||g)||be(e,f,g,k[f],r),f="checked",h!=null&&h!=e[f]&&be(e,f,h,k[f],r))}else k===x||c&&e.data==x||(e.data=x);return e}function ot(e,t,n,o){try{typeof e=="\
function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(r){S.__e(r,n)}}function st(e,t,n){var o,
r,i,a;if(S.unmount&&S.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||ot(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(c){
S.__e(c,t)}o.__P=o.__n=null}if(o=e.__k)for(a=0;a<o.length;a++)o[a]&&st(o[a],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(r=xe(o,i=[]))&&
(o==e.__e&&i.some(te),te(r),te(o)),te(e.__e)),e.__e=e.__c=e.__=null}function Ln(e,t,n){return this.constructor(e,n)}function It(e,t){var n,o,r,i;S.__&&S.__(e,t),
t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=ke(M,{children:[e]}),r=[],i=[],nt(t,t.__k,o||Me,Me,t.namespaceURI,o?null:t.firstChild?Et.
call(t.childNodes):null,r,o?o.__e:t.firstChild,n,i),Lt(r,t.__k,i),t.__k.props.children=null}function Rt(e){function t(n){var o,r;return this.getChildContext||(o=new Set,(r={})[t.__c]=this,this.getChildContext=function(){return r},this.shouldComponentUpdate=
function(i){this.props.value!=i.value&&o.forEach(function(a){a.__g|=4,et(a)})},this.sub=function(i){o.add(i);var a=i.componentWillUnmount;i.componentWillUnmount=
function(){o.delete(i),a&&a.call(i)}}),n.children}return t.__c="__cC"+$t++,t.__=e,t.Provider=(t.Consumer=function(n,o){return n.children(o)}).contextType=t,t}S={__e:function(e,t,n,o){for(var r,i,a;t=t.__;)if((r=t.__c)&&(t=r.__v)&&!(1&r.__g)){r.__g|=4;try{if((a=(i=r.constructor)&&i.getDerivedStateFromError)&&r.setState(
i.getDerivedStateFromError(e)),r.componentDidCatch&&(r.componentDidCatch(e,o||{}),a=1),a&&8&r.__g)return void(r.__g|=2)}catch(c){e=c}}throw Se=0,e}},St=0,Pn=function(e){
return e!=null&&e.constructor===fe},we.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=ne({},this.state)),typeof e=="function"&&(e=
e(ne({},n),this.props)),e&&(ne(n,e),this.__v&&(t&&this.__k.push(t),et(this)))},we.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),et(
this))},we.prototype.render=M,ee=[],Se=0,Mt=function(e,t){return e.__v.__b-t.__v.__b},ye=Symbol(),Ct=/(PointerCapture)$|Capture$/i,tt=0,Qe={},$t=0;var Kt,I,Dt,rt=Object.is,me=0,zt=[],$e=[],O=S,jt=O.__r,Ht=O.diffed,Ft=O.__c,Bt=O.unmount;function ie(e){var t=Kt++;O.__h&&O.__h(I,t,me||e),me=0;var n=I.__H||(I.
__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function C(e){return me=1,In(Jt,e)}function In(e,t,n){var o,r=ie(2);return r.t=e,r.__c||(r.__=[n?n(t):Jt(void 0,
t),function(i){var a=(r.__N||r.__)[0],c=r.t(a,i);rt(a,c)||(r.__N=[c,r.__[1]],r.__c.setState({}))}],r.__c=I,I.__f||(I.__f=!0,I.shouldComponentUpdate=(o=I.shouldComponentUpdate,
function(i,a,c){var l=this.__H;if(!l)return!0;var p=!1,f=this.props!=i;if(l.__.some(function(d){d.__N&&(p=!0,rt(d.__[0],d.__N[0])||(f=!0))}),o){var m=o.call(this,
i,a,c);return p?m||f:m}return!p||f}))),r.__}function z(e,t){var n=ie(3);!O.__s&&at(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,I.__H.__h.push(n))}function T(e,t){var n=ie(
4);!O.__s&&at(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,I.__h.push(n))}function P(e){return me=5,A(function(){return{current:e}},[])}function A(e,t){var n=ie(7);return at(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function Vt(e,t){return me=8,A(function(){return e},t)}function Xt(e){var t=I.context[e.
__c],n=ie(9);return n.c=e,t?(n.__==null&&(n.__=!0,t.sub(I)),t.props.value):e.__}function qt(){for(var e=ie(11),t=I.__v;!e.__;){var n=t.__c||t,o=n.__m||!t.__&&(n.__m=["P0",0]);o&&(e.__=o[0]+"-"+o[1]++),t=t.__}return e.__}function Yt(e){for(var t,
n=[],o=function(){try{pe(t)}catch(r){e?O.__e(r,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw r},n.push(t))}};t=$e.shift();)o();$e=n}function Rn(){var e;do for(Yt(
1);e=zt.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(pe),t.__h.some(it),t.__h=[]}catch(n){t.__h=[],O.__e(n,e.__v)}}while($e.length)}O.__k=Yt,O.__r=function(e){
jt&&jt(e);var t=e.__c,n=t.__H;n&&(I==t?t.__h=[]:(n.__h.some(pe),n.__h.some(it)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=void 0})),I=t,Kt=0},
O.diffed=function(e){Ht&&Ht(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&Wt(zt.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),I=null},O.__c=function(e,t){
t.some(function(n){try{n.__h.some(pe),n.__h=n.__h.filter(function(o){return!o.__||it(o)})}catch(o){n.__h=[function(){throw o}]}}),Ft&&Ft(e,t)},O.unmount=function(e){
Bt&&Bt(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(r){try{if(r.__P&&r.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.__;n=n&&n.__c}r.__P=n,
Wt($e.push(r))}else pe(r)}catch(i){t=i}}),o.__H=void 0,t&&O.__e(t,o.__v))};var Ut=typeof requestAnimationFrame=="function";function Dn(e){var t=function(){clearTimeout(
n),Ut&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=Ut&&requestAnimationFrame(t)}function Wt(e){e!=1&&Dt==O.requestAnimationFrame||((Dt=O.requestAnimationFrame)||
Dn)(Rn)}function pe(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function it(e){e.__c=e.__()}function at(e,t){return!e||e.length!=t.length||t.some(function(n,o){
return!rt(n,e[o])})}function Jt(e,t){return typeof t=="function"?t(e):t}var jn=150,de={t:null,view:"overview",object:"",tab:"history",namespace:"",search:""},ct=Rt(),b=()=>Xt(ct);function Hn(e){if(!e.failure)return de;let t=e.findings[0],
n=e.objects[t?.object]?.key??"",o=matchMedia("(width < 900px)").matches;return{...de,t:e.failure.t,...o?{view:"cause"}:{object:n,tab:t?.tab??de.tab}}}function Gt(e){
let t=new URLSearchParams(location.hash.slice(1));if(!t.size)return Hn(e);let n=Object.fromEntries(Object.entries(de).map(([r,i])=>[r,t.get(r)??i])),o=parseFloat(
n.t);return{...n,t:Number.isFinite(o)?o:null}}function _e(e){let t=Object.entries(e).filter(([n,o])=>n==="view"||o!==de[n]);return`#${new URLSearchParams(t).toString().
replaceAll("%2F","/")}`}function Zt(e){let[t,n]=C(()=>Gt(e)),o=P(t),r=P();z(()=>{let a=()=>{clearTimeout(r.current),n(o.current=Gt(e))};return addEventListener(
"popstate",a),()=>removeEventListener("popstate",a)},[e]);let i=Vt(a=>{let[c,l]=[o.current,{...o.current,...a}];n(o.current=l),clearTimeout(r.current),l.object!==
c.object||l.view!==c.view?(history.replaceState(null,"",_e(c)),history.pushState(null,"",_e(l))):r.current=setTimeout(()=>history.replaceState(null,"",_e(l)),jn)},
[]);return[t,i]}async function Pe(e,t){let n=atob(e),o=new Uint8Array(n.length);for(let i=0;i<n.length;i++)o[i]=n.charCodeAt(i);let r=new Blob([o]).stream().pipeThrough(new DecompressionStream(
"gzip"));return JSON.parse(await new Response(r).text(),t)}function Qt(e,t,n){return Number.isInteger(t)&&!Number.isSafeInteger(t)&&/^-?\d+$/.test(n?.source)?BigInt(
n.source):t}var Ee=class{about={};end=0;edition=0;objects=[];byKey=new Map;sorted=[];changes=[];events=[];logs=[];refusals=[];restarts=[];usage=[];waits=[];spans={steps:[],
faults:[],processes:[],gaps:[]};findings=[];failure=null;#e=[];#n=[];#t=[];add(t){for(let n of t.objects){let o=`${n.namespace} ${n.name}`.replace(/\d+/g,r=>r.padStart(
8,"0"));Object.assign(n,{id:this.objects.length,order:o,changes:[],events:[],logs:[]}),this.objects.push(n),this.byKey.set(n.key,n)}t.objects.length&&(this.sorted=
this.objects.toSorted((n,o)=>n.order<o.order?-1:1)),he(this.#e,t.looks),he(this.#n,t.texts),he(this.#t,t.packs);for(let n of t.changes)this.#o(n);for(let n of["\
events","logs","refusals","restarts"])for(let o of t[n])o.object=this.objects[o.object],o.object?.[n]?.push(o),this[n].push(o);he(this.usage,t.usage),he(this.waits,
t.waits);for(let[n,o]of Object.entries(t.spans))for(let r of o)this.spans[n][r.id]=r;this.about=t.about,this.end=t.end,this.findings=t.findings,this.failure=t.failure,
this.edition++}#o([t,n,o,r,i,a,c,l,p]){let f=this.objects[n],m=this.#n,d={t,object:f,op:o,revision:r,writer:m[i],user:m[a],summary:m[c],look:this.#e[l],pack:p};
f.changes.push(d),this.changes.push(d)}async versions(t){let n=[];for(let o of new Set(t.changes.map(r=>r.pack))){typeof this.#t[o]=="string"&&(this.#t[o]=Pe(this.#t[o],
Qt));for(let r of(await this.#t[o])[t.id])n.push(r.reduce((i,[a,...c])=>lt(i,a,c),n.at(-1)??null))}return n}};function lt(e,[t,...n],o){if(t===void 0)return o[0];
if(Array.isArray(e))return e.with(t,lt(e[t],n,o));let r={...e,[t]:lt(e[t],n,o)};return!n.length&&!o.length&&delete r[t],r}function he(e,t){for(let n of t)e.push(
n)}function W(e,t){let[n,o]=[0,e.length];for(;n<o;){let r=n+o>>1;e[r].t<=t?n=r+1:o=r}return n}function G(e,t){return e[W(e,t)-1]}function Z(e,t){return e.t<=t&&
(e.until===null||t<e.until)}function B(e,t=2){let n=Number(e.toFixed(t));if(n<60)return`${n.toFixed(t)} s`;let o=(n%60).toFixed(t).padStart(t?t+3:2,"0"),r=Math.floor(n/60);return r<60?`${r}\
:${o}`:`${Math.floor(r/60)}:${String(r%60).padStart(2,"0")}:${o}`}function en(e){return e<1?`${Math.round(e*1e3)} ms`:B(e,1)}var Fn=new Intl.NumberFormat("en"),
X=e=>Fn.format(e);function se(e,t){return`${X(e)} ${t}${e===1?"":"s"}`}function tn(e){return e<2**30?`${Math.round(e/2**20)} MiB`:`${(e/2**30).toFixed(1)} GiB`}
function q(e){return[e.count,e.word].filter(Boolean).join(" ")}var Bn=Symbol.for("pv"),Un=0;function s(e,t,n,o,r,i){t||(t={});var a,c,l=t;if("ref"in l&&typeof e!="function")for(c in l={},t)c=="ref"?a=t[c]:l[c]=t[c];var p={type:e,props:l,key:n,ref:a,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:Bn,__v:--Un,__i:-1,__u:0};return(r||i)&&(p.__source=r,p.__self=i),S.vnode&&S.vnode(p),p}var Oe="M8 2.25a5.75 5.75 0 1 0 0 11.5a5.75 5.75 0 1 0 0-11.5",Wn={ok:[`${Oe}M5.5 8.2l1.8 1.8l3.2-3.8`],busy:[Oe,"M8 4.5a3.5 3.5 0 0 1 0 7z"],bad:["","M8 1l7.6 \
13.5H.4zM7.2 5.6v4.6h1.6V5.6zM7.2 11.3v1.6h1.6v-1.6z"],idle:[`${Oe}M5.5 8h5`],none:["","M8 6a2 2 0 1 0 0 4a2 2 0 1 0 0-4"],fault:["","M9.5 1L3 9h4l-1 6l7-8.5H8.\
7z"],restart:["M13 8a5 5 0 1 1-1.6-3.7M12 1.8v3h-3"],play:["","M4.5 2.5l9 5.5l-9 5.5z"],pause:["","M4 3h3v10H4zM9 3h3v10H9z"],previous:["M4 3.5v9","M12.5 3.5L6 \
8l6.5 4.5z"],next:["M12 3.5v9","M3.5 3.5L10 8l-6.5 4.5z"],plus:["M3.5 8h9M8 3.5v9"],minus:["M3.5 8h9"],fit:["M2 4v8M14 4v8M4.5 8h7M6.5 6l-2 2l2 2M9.5 6l2 2l-2 2"],
close:["M4 4l8 8M12 4l-8 8"],check:["M3 8.5l3.5 3.5L13 4.5"],link:["M6.5 9.5l3-3M7 4.5l1-1a3.1 3.1 0 0 1 4.5 4.5l-1 1M9 11.5l-1 1A3.1 3.1 0 0 1 3.5 8l1-1"],theme:[
Oe,"M8 2.25a5.75 5.75 0 0 0 0 11.5z"],keyboard:["M1.5 4h13v8h-13zM5 9.7h6M4 6.7h1M7.5 6.7h1M11 6.7h1"],arrow:["M2.5 8h10M9.5 5l3 3l-3 3"]};function $({name:e,label:t}){
let[n,o]=Wn[e];return s("svg",{class:`icon ${e}`,viewBox:"0 0 16 16",role:t&&"img","aria-label":t,"aria-hidden":!t,children:[n&&s("path",{d:n}),o&&s("path",{d:o,
class:"filled"})]})}function N({icon:e,label:t,...n}){return s("button",{class:"icon-button","aria-label":t,title:t,...n,children:s($,{name:e})})}var ut=5;function j({object:e,tab:t,isBare:n}){let{go:o,chosen:r}=b();return s("button",{class:"link","aria-current":e===r,title:e.key,onClick:()=>o({object:e.key,
...t&&{tab:t}}),children:[!n&&s("span",{class:"kind",children:[e.kind," "]}),e.name]})}function Q({t:e,object:t}){let{go:n}=b();return s("button",{class:"link t\
ime",onClick:()=>n({t:e,...t&&{object:t.key}}),children:B(e)})}function Y({look:e}){return q(e)?s("span",{class:`status ${e.tone}`,children:[s($,{name:e.tone}),
q(e)]}):null}function Ae({object:e,prefix:t="",instead:n}){let{moment:o,go:r,chosen:i}=b(),a={...o.look(e)??{tone:"bad",word:"missing"},...n},c=`${e.kind} ${e.name}\
, ${q(a)}`,p=e.name.startsWith(t)&&e.name.length>=t.length+ut?e.name.slice(t.length):e.name;return s("button",{class:`chip ${a.tone}`,"aria-current":e===i,"aria\
-label":c,title:c,onClick:()=>r({object:e.key}),children:[s($,{name:a.tone}),s("span",{class:"name",children:[s("span",{class:"clip",children:p.slice(0,-ut)}),p.
slice(-ut)]}),a.tone!=="ok"&&s("span",{class:"word",children:a.word}),a.restarts>0&&s("span",{class:"word",children:[s($,{name:"restart"}),a.restarts]})]})}function Ne(e){let[t,n]=C(()=>matchMedia(e).matches);return T(()=>{let o=matchMedia(e);return o.onchange=()=>n(o.matches),()=>o.onchange=null},[e]),t}function Te(){
let e=P(),[t,n]=C(0);return T(()=>{let o=()=>e.current&&n(e.current.clientWidth),r=new ResizeObserver(()=>requestAnimationFrame(o));return r.observe(e.current),
o(),()=>r.disconnect()},[]),[e,t]}function Le(e){let t=e?.closest(".scroll");if(!t)return;let n=e.offsetTop+e.offsetHeight;(e.offsetTop<t.scrollTop||n>t.scrollTop+
t.clientHeight)&&(t.scrollTop=n-t.clientHeight*.8)}var Ie=60;function ae({entries:e,name:t,empty:n,class:o,children:r}){let{t:i}=b(),a=W(e,i),[,c]=C(),l=P({from:0,to:0}).current;(a<=l.from||a>=l.to)&&Object.assign(
l,{from:a-Ie,to:a+Ie});let[p,f]=[Math.max(l.from,0),Math.min(l.to,e.length)],m=u=>c({...Object.assign(l,u)}),d=P();return T(()=>Le(d.current?.querySelector(".en\
try[aria-current=true]")),[e[a-1]?.t]),e.length?s("div",{ref:d,class:`scroll journal ${o}`,role:"group","aria-label":t,children:[p>0&&s("button",{class:"link mo\
re",onClick:()=>m({from:p-8*Ie}),children:[X(p)," earlier"]}),s("ol",{children:e.slice(p,f).map((u,_)=>s("li",{class:p+_<a?"entry":"entry later","aria-current":p+
_===a-1,children:[s(Q,{t:u.t}),r(u)]},p+_))}),f<e.length&&s("button",{class:"link more",onClick:()=>m({to:f+8*Ie}),children:[X(e.length-f)," later"]})]}):s("p",
{class:"empty padded",children:n})}var Kn=["bad","busy"];function L({title:e,aside:t,children:n,class:o}){return s("section",{class:o,children:[s("div",{class:"heading",children:[s("h2",{children:e}),
t&&s("span",{children:t})]}),n]})}function H({items:e,limit:t,toneOf:n,children:o}){let[r,i]=C(t);return e.length<=r?e.map(o):s(M,{children:[(n?ft(e,n):e).slice(
0,r).map(o),s("button",{class:"link more",onClick:()=>i(r*4),children:[X(e.length-r)," more"]})]})}function ft(e,t){let n=[[],[],[]];for(let o of e)n.at(Kn.indexOf(
t(o))).push(o);return n[0].concat(n[1],n[2])}function pt(){let{story:e}=b(),{failure:t,findings:n}=e,o=t?n.slice(1):n;return s(M,{children:[s("div",{class:"scroll cause",tabIndex:0,role:"group","aria-label":"\
Findings",children:[t&&s(L,{title:"Likely cause",children:n.length?s(nn,{finding:n[0],isFirst:!0}):s("p",{class:"empty",children:"Nothing in the cluster stands \
out. Changes and Logs show what led up to the failure."})}),t&&s(zn,{failure:t}),o.length>0&&s(L,{title:t?"Also noticed":"Noticed",children:o.map(r=>s(nn,{finding:r}))}),
s(Vn,{})]}),e.spans.steps.length?s(Xn,{}):s(qn,{})]})}function nn({finding:e,isFirst:t}){let{story:n}=b(),o=n.objects[e.object];return s("article",{class:t?"fin\
ding first":"finding",children:[s("h3",{children:e.title}),o&&s(j,{object:o,tab:e.tab}),e.text&&s("p",{children:e.text}),e.evidence.length>0&&s("ul",{class:"evi\
dence",children:e.evidence.slice(t?0:-1).map(r=>s("li",{children:[s(Q,{t:r.t,object:n.objects[r.object]}),s("span",{children:r.text})]}))})]})}function zn({failure:e}){
let[t,...n]=e.message.split(`

`),o=e.details||n.join(`

`);return s(L,{title:"The test failed",aside:s(Q,{t:e.t}),children:s("div",{class:"failure",children:[s("pre",{tabIndex:0,children:t}),o?s("details",{children:[
s("summary",{children:e.place||"Details"}),s("pre",{tabIndex:0,children:o})]}):s("p",{class:"faint",children:e.place})]})})}function mt(){let{story:e,moment:t,t:n}=b(),
o=G(e.waits,n)??{t:0,items:[],more:0};return{...o,items:o.items.filter(r=>t.look(e.objects[r.object]))}}function Vn(){let{story:e,passes:t}=b(),n=mt(),o=n.items.
filter(r=>t(e.objects[r.object],r.text));return s(L,{title:"Waiting",aside:o.length>0&&`as of ${B(n.t)}`,children:[!o.length&&s("p",{class:"empty",children:"Not\
hing is waiting at this moment."}),s(H,{items:o,limit:6,children:r=>s("article",{class:"finding",children:[s(j,{object:e.objects[r.object]}),s("p",{children:r.text})]},
r.object)}),n.more>0&&s("p",{class:"empty",children:["And ",n.more," more; Objects lists them first."]})]})}function Xn(){let{story:e,t,go:n}=b(),o=e.spans.steps.
filter(l=>l.depth>0),r=o.length&&o.length===e.spans.steps.length-1?1:0,i=r?o:e.spans.steps,a=G(i,t),c=P();return T(()=>Le(c.current),[a]),s(L,{title:"Test steps",
class:"steps",children:s("ol",{class:"scroll",children:i.map(l=>s("li",{class:l.t>t?"later":"",style:{"--depth":l.depth-r},children:s("button",{ref:l===a?c:null,
"aria-current":l===a,title:l.text,onClick:()=>n({t:l.until??l.t}),children:[s($,{name:l.tone,label:{ok:"passed",bad:"failed",busy:"unfinished"}[l.tone]}),s("spa\
n",{class:"clip",children:l.text}),s("span",{class:"faint",children:l.until!==null&&en(l.until-l.t)})]})},l.id))})})}function qn(){let{story:e}=b(),t=A(()=>{let n=({
user:a,object:c})=>a&&!a.startsWith("system:")&&!c.routine,o=e.changes.filter(n).map(a=>({...a,text:a.summary||a.op})),r=e.spans.faults.map(a=>({...a,icon:"faul\
t"})),i=e.restarts.map(a=>({...a,icon:"restart"}));return[...o,...r,...i].sort((a,c)=>a.t-c.t)},[e.edition]);return s(L,{title:"Highlights",class:"steps highlig\
hts",children:s(ae,{entries:t,name:"Highlights",empty:"No writes by users, faults or restarts so far.",class:"",children:({icon:n,object:o,text:r})=>s("span",{class:"\
what",children:[n&&s($,{name:n}),o&&s(j,{object:o})," ",r]})})})}function Re({title:e,onClose:t,children:n}){let o=P();return T(()=>o.current.showModal(),[]),s("dialog",{ref:o,"aria-label":e,onClose:t,children:[s("div",{class:"\
title",children:[s("h2",{children:e}),s(N,{icon:"close",label:"Close",onClick:()=>o.current.close()})]}),n]})}function De({about:e,object:t}){let{server:n}=b(),[o,r]=C(null),i=n.actions.filter(c=>c.about.includes(e)),a=[...new Set(i.map(c=>c.button))];return s(M,{children:[
a.map(c=>s("button",{class:"button",disabled:!!n.trouble,onClick:()=>r(c),children:[c,"\u2026"]})),o&&s(Re,{title:t?`${o}: ${t.kind} ${t.name}`:o,onClose:()=>r(
null),children:s(Yn,{actions:i.filter(c=>c.button===o),object:t})})]})}function Yn({actions:e,object:t}){let[n,o]=C(0);return s(M,{children:[e.length>1&&s("labe\
l",{class:"field",children:["What",s("select",{value:n,onChange:r=>o(Number(r.target.value)),children:e.map((r,i)=>s("option",{value:i,children:r.title}))})]}),
s(Jn,{action:e[n],object:t},n)]})}function Jn({action:e,object:t}){let{story:n,server:o,moment:r,go:i}=b(),a=n.spans.processes.filter(g=>Z(g,n.end)).map(g=>g.name),
c=[...new Set(a)].sort(),l=t?{kind:t.kind.toLowerCase(),namespace:t.namespace,name:t.name,component:t.name}:{component:c[0]??""},[p,f]=C({...Object.fromEntries(
e.fields.map(g=>[g.name,g.preset])),...l,replicas:String((t&&r.look(t)?.replicas)??1)}),[m,d]=C({});z(()=>{let g=!0,h=y=>g&&d({...y,values:p});return o.act(e.name,
p,!1).then(h,y=>h({output:y.message,failed:!0})),()=>g=!1},[p]);let u=m.command&&m.values===p&&!m.isRunning;return s("form",{onSubmit:async g=>{if(g.preventDefault(),
!u)return;d({command:m.command,isRunning:!0}),i({t:null});let h=await o.act(e.name,p,!0).catch(y=>({output:y.message,failed:!0}));d({command:m.command,...h,values:p})},
children:[e.fields.map(({name:g,label:h})=>{let y=k=>f({...p,[g]:k.target.value});return g==="component"&&t?null:s("label",{class:"field",children:[h,g==="compo\
nent"?s("select",{value:p[g],onChange:y,children:c.map(k=>s("option",{children:k},k))}):s("input",{value:p[g],onInput:y,autofocus:!0})]})}),m.command&&s("pre",{
class:"command",children:m.command}),s("pre",{role:"status",class:m.failed?"output bad":"output",children:m.isRunning?"Running\u2026":m.output}),s("button",{class:"\
button primary","aria-disabled":!u,children:"Run"})]})}function ce(e){let t=P();t.current=e,T(()=>{let n=o=>{let r=t.current[o.key];!r||o.defaultPrevented||o.ctrlKey||o.metaKey||o.altKey||o.target.closest(o.key===" "?
"input, select, dialog, button, summary":"input, select, dialog")||(o.preventDefault(),r(o))};return addEventListener("keydown",n),()=>removeEventListener("keyd\
own",n)},[])}var Gn=[["Space","Play or pause"],["\u2190 \u2192","Earlier or later"],[", .","Previous or next change, of the open object if there is one"],["Home End","Beginn\
ing or end, on the timeline"],["F","The moment of failure"],["+ \u2212 0","Zoom in, out, or show the whole run"],["/","Search"],["Esc","Close the object"]];function on(){
let{story:e,server:t,place:n,go:o}=b(),[r,i]=C(!1),a=P();ce({"/":()=>a.current.select(),"?":()=>i(!0)});let c=A(()=>[...new Set(e.sorted.map(l=>l.namespace))].filter(
Boolean),[e.sorted]);return s("header",{children:[s("span",{class:"brand",children:"Argosy"}),s("h1",{title:e.about.title,children:e.about.title.replace(/^\S+?\.py::/,
"")}),s(Zn,{}),s("div",{class:"tools",children:[e.about.live&&s(De,{about:"cluster"}),s("select",{"aria-label":"Namespace",value:n.namespace,onChange:l=>o({namespace:l.
target.value}),children:[s("option",{value:"",children:"All namespaces"}),c.map(l=>s("option",{children:l},l))]}),s("input",{ref:a,type:"search","aria-label":"S\
earch",placeholder:"Search",value:n.search,onInput:l=>o({search:l.target.value})}),s(Qn,{}),s(N,{icon:"theme",label:"Switch between light and dark",onClick:eo}),
s(N,{icon:"keyboard",label:"Keyboard shortcuts",onClick:()=>i(!0)})]}),t?.trouble&&s("p",{class:"trouble",role:"alert",children:t.trouble}),r&&s(Re,{title:"Keyb\
oard shortcuts",onClose:()=>i(!1),children:s("dl",{class:"keys",children:Gn.map(([l,p])=>s(M,{children:[s("dt",{children:l.split(" ").map(f=>s("kbd",{children:f}))}),
s("dd",{children:p})]}))})})]})}function Zn(){let{story:e,server:t}=b(),n=e.spans.steps.filter(i=>i.depth===0),[o,r]=["none","Recording"];return e.about.live?[o,
r]=t.trouble?["bad","Disconnected"]:["ok","Live"]:e.failure?[o,r]=["bad","Failed"]:n.length&&n.every(i=>i.tone==="ok")&&([o,r]=["ok","Passed"]),s("span",{class:`\
badge ${o}`,children:[o!=="none"&&s($,{name:o}),r]})}function Qn(){let{place:e,t}=b(),[n,o]=C(""),r=_e({...e,t}),i=async()=>{history.replaceState(null,"",r),await navigator.
clipboard?.writeText(location.href).then(()=>o(r),()=>{})},a=n===r;return s(N,{icon:a?"check":"link",label:a?"Copied":"Copy a link to this moment",onClick:i})}function eo(){
let{dataset:e}=document.documentElement,t=e.theme?e.theme==="dark":matchMedia("(prefers-color-scheme: dark)").matches;e.theme=t?"light":"dark",dispatchEvent(new Event(
"themechange"))}function dt(e,t,n){let{story:o,passes:r}=b();return A(()=>t().filter(i=>e?i.object===e:r(i.object,n(i))),[e,r,o.edition])}function je({object:e}){let{story:t}=b(),
o=dt(e,()=>[...e?.changes??t.changes.filter(i=>i.op!=="found"&&!i.object.routine),...t.refusals].sort((i,a)=>i.t-a.t),r=>`${r.writer} ${r.summary??r.message}`);
return s(ae,{entries:o,name:"Changes",empty:"No changes.",class:"changes",children:r=>s(M,{children:[s("span",{class:"who clip",title:r.user,children:r.writer}),
!e&&s("span",{class:"about clip",children:r.object&&s(j,{object:r.object})}),r.op?s("span",{class:"what",children:[r.op!=="changed"&&s("b",{children:[r.op==="fo\
und"?"already there":r.op," "]}),r.summary]}):s("span",{class:"what",children:[s("b",{class:r.usual?"faint":"bad",children:[!r.usual&&s($,{name:"bad"}),"refused\
 with ",r.code,": ",r.what]}),s("span",{class:"faint reason",title:r.message,children:r.message})]})]})})}function He({object:e}){let{story:t}=b(),n=dt(e,()=>(e??
t).events,o=>`${o.reason} ${o.text}`);return s(ae,{entries:n,name:"Events",empty:"No events.",class:"events",children:o=>s(M,{children:[s("span",{class:o.warning?
"who clip bad":"who clip",title:`${o.reason}, from ${o.source}`,children:[o.warning&&s($,{name:"bad",label:"Warning"}),o.reason]}),!e&&s("span",{class:"about cl\
ip",children:o.object&&s(j,{object:o.object,tab:"events"})}),s("span",{class:"what",children:[o.text,o.count>1&&s("span",{class:"faint",children:[" \xD7",o.count]})]})]})})}
function Fe({object:e}){let{story:t}=b(),n=dt(e,()=>(e??t).logs,o=>`${o.source} ${o.text}`);return s(ae,{entries:n,name:"Logs",empty:"No log lines were recorded\
.",class:"logs",children:o=>s(M,{children:[s("span",{class:"who clip",title:o.source,children:!e&&o.object?s(j,{object:o.object,tab:"logs",isBare:!0}):o.source}),
s("span",{class:"what",children:o.text})]})})}var to=["custom","Deployment","StatefulSet","DaemonSet","CronJob","Job","ReplicaSet","ReplicationController"],no=["EndpointSlice","Endpoints","ControllerRevisio\
n"],sn=6;function rn(){let{moment:e,passes:t}=b(),n=a=>!e.owner(a),o=(a,c=0)=>t(a)||c<sn&&e.owned(a).some(l=>o(l,c+1)),r=to.flatMap(a=>e.all(a)).filter(a=>n(a)&&
o(a)),i=e.all("Pod").filter(a=>n(a)&&t(a));return s(L,{title:"Workloads",children:[!r.length&&!i.length&&s("p",{class:"empty",children:"No workloads at this mom\
ent."}),s(H,{items:r,limit:8,toneOf:a=>e.look(a).tone,children:a=>s("div",{class:"card",children:s(an,{object:a,depth:0})},a.id)}),i.length>0&&s("div",{class:"c\
ard",children:[s("div",{class:"row kind",children:"Pods without an owner"}),s(re,{pods:i})]})]})}function an({object:e,depth:t}){let{moment:n}=b(),o=t<sn?n.owned(
e):[],r=o.filter(a=>a.kind==="Pod"),i=o.filter(a=>a.kind!=="Pod"&&!no.includes(a.kind));return s(M,{children:[s(ge,{object:e,showsNamespace:t===0}),o.length>0&&
s("div",{class:"owned",children:[s(H,{items:i,limit:8,toneOf:a=>n.look(a).tone,children:a=>s(an,{object:a,depth:t+1},a.id)}),s(re,{pods:r,prefix:`${e.name}-`})]})]})}
function ge({object:e,showsNamespace:t,isBare:n}){let o=b().moment.look(e);return s("div",{class:"row",children:[s(j,{object:e,isBare:n}),s("span",{class:"faint\
 clip note",title:o.note,children:[t&&e.namespace,o.note].filter(Boolean).join(" \xB7 ")}),s(Y,{look:o})]})}function re({pods:e,prefix:t,limit:n=12}){let{moment:o}=b();
return e.length?s("div",{class:"chips",children:s(H,{items:e,limit:n,toneOf:r=>o.look(r).tone,children:r=>s(Ae,{object:r,prefix:t},r.id)})}):null}var cn={tone:"busy",word:"not ready"};function ln(){let{moment:e,passes:t,place:n}=b(),o=i=>!i.system||n.namespace||n.search,r=[...e.all("Ingress"),...e.all("Se\
rvice")].filter(i=>t(i)&&o(i));return r.length?s(L,{title:"Services",children:s(H,{items:r,limit:6,children:i=>s("div",{class:"card",children:[s(ge,{object:i,showsNamespace:!0}),
s(_t,{object:i})]},i.id)})}):null}function _t({object:e}){let{moment:t}=b(),n=t.targets(e),{selector:o,external:r}=t.look(e);if(r)return null;let i=o?`No endpoi\
nts for ${o}`:"No endpoints";return s("div",{class:"chips targets",children:[s($,{name:"arrow",label:"leads to"}),!n.length&&s(Y,{look:{tone:"busy",word:i}}),s(
H,{items:n,limit:8,toneOf:({ready:a})=>a?"ok":"busy",children:({object:a,address:c,ready:l})=>a?s(Ae,{object:a,instead:l?null:cn},a.id):s("span",{class:"chip",children:[
c," ",!l&&s("span",{class:"word",children:cn.word})]},c)})]})}function Be({name:e,tabs:t,chosen:n,onChoose:o}){let r=qt(),i=t.find(c=>c.id===n)??t.find(c=>c.id!=="cause");return s(M,{children:[s("div",{role:"tablist","aria\
-label":e,onKeyDown:c=>{let l={ArrowLeft:-1,ArrowRight:1}[c.key];if(!l)return;c.preventDefault();let p=(t.indexOf(i)+l+t.length)%t.length;o(t[p].id),c.currentTarget.
children[p].focus()},children:t.map(c=>s("button",{id:`${r}-${c.id}`,role:"tab","aria-selected":c===i,"aria-controls":r,tabIndex:c===i?0:-1,onClick:()=>o(c.id),
children:[c.name,c.count>0&&s("span",{class:"faint",children:[" ",c.count]})]},c.id))}),s("div",{id:r,role:"tabpanel","aria-labelledby":`${r}-${i.id}`,children:i.
body},i.id)]})}var oo=/^[A-Za-z_/][\w./@-]*(?:[ :=][\w./@=-]+)*$/,so=/^(?:true|false|null|yes|no|on|off|y|n)$/i,ro=/^\S.*\n(?:.*\n)*.+\n?$/,io=["name","type"],ao=["apiVersion",
"kind","metadata"],ht=e=>typeof e=="object"&&e!==null&&!Array.isArray(e),ve=e=>typeof e=="object"&&e!==null&&Object.keys(e).length>0,un=(e,t)=>e&&Object.hasOwn(
e,t)?e[t]:void 0;function gt(e,t,n){return fn(e,t,"",n).map(r=>({key:"",value:"",...r}))}function Ue(e){return typeof e=="string"?oo.test(e)&&!so.test(e)?e:JSON.
stringify(e):e===null||typeof e!="object"?String(e):Array.isArray(e)?"[]":"{}"}function co(e,t){return e===void 0?"+":t===void 0?"-":" "}function fn(e,t,n,o,r){
let i=new Set([...Object.keys(t??{}),...Object.keys(e??{})]),a=(n?[r]:ao).filter(c=>i.has(c));return[...new Set([...a,...i])].flatMap(c=>{let l=We(`${Ue(c)}:`,un(
e,c),un(t,c),n,o);return o&&c!==r&&l.every(p=>p.mark===" ")?[]:l})}function lo(e=[],t=[],n,o){let r=l=>p=>new Set(p.map(f=>f?.[l]).filter(Boolean)).size===p.length,
i=io.find(l=>[e,t].every(r(l))),[a,c]=[e,t].map(l=>new Map(l.map((p,f)=>[i?p[i]:f,p])));return[...new Set([...c.keys(),...a.keys()])].flatMap(l=>{let p=We("-",a.
get(l),c.get(l),n,o,i);return o&&p.every(f=>f.mark===" ")?[]:p})}function We(e,t,n,o,r,i){let a=co(t,n),c=n===void 0?t:n,l=ve(t)?ve(n)&&ht(t)===ht(n):!ve(n);if(a===
" "&&(!l||!ve(c)&&Ue(t)!==Ue(n)))return[...We(e,t,void 0,o),...We(e,void 0,n,o)];if(typeof c=="string"&&ro.test(c)){let f=c.replace(/\n$/,"").split(`
`);return[{mark:a,indent:o,key:e,value:c.endsWith(`
`)?"|":"|-"},...f.map(d=>({mark:a,indent:`${o}  `,value:d}))]}if(!ve(c))return[{mark:a,indent:o,key:e,value:Ue(c)}];if(!ht(c))return[{mark:a,indent:o,key:e},...lo(
t,n,e==="-"?`${o}  `:o,r)];let p=fn(t,n,`${o}  `,r,i);return e!=="-"||!p.length?[{mark:a,indent:o,key:e},...p]:p.with(0,{...p[0],indent:`${o}- `})}var uo={found:"Already there",created:"Created",changed:"Changed",deleted:"Deleted"},fo={"+":"ins","-":"del"," ":"span"};function vt({object:e,isBrief:t}){let{story:n,
t:o,go:r}=b(),[i,a]=C({});z(()=>{let d=!0;return n.versions(e).then(u=>d&&a({object:e,versions:u})),()=>d=!1},[e,e.changes.length]);let c=W(e.changes,o)-1,[l,p,
f]=[-1,0,1].map(d=>e.changes[c+d]),m=A(()=>{if(i.object!==e||!p)return[];let d=Math.min(c,i.versions.length-1),[u,_]=[d-1,d].map(g=>po(i.versions[g],t));return u?
gt(u,_,t):gt(_,_,!1)},[i,e,c,t]);return p?s("div",{class:t?"version brief":"version",children:[s("div",{class:"byline",children:[s("p",{children:[uo[p.op]," at ",
s(Q,{t:p.t}),p.writer&&s(M,{children:[" by ",s("b",{children:p.writer})]}),s("span",{class:"faint",children:[p.user&&!p.user.endsWith(p.writer)&&` as ${p.user}`,
" \xB7 revision ",p.revision]})]}),s(N,{icon:"previous",label:"Its previous change",disabled:!l,onClick:()=>r({t:l.t})}),s(N,{icon:"next",label:"Its next change",
disabled:!f,onClick:()=>r({t:f.t})})]}),s("div",{class:"scroll yaml",tabIndex:0,role:"group","aria-label":t?"Difference":"YAML",children:s(H,{items:m,limit:500,
children:({mark:d,indent:u,key:_,value:g})=>{let h=fo[d];return s(h,{class:"code",style:{"--indent":u.length},children:[u,s("span",{class:"key",children:_}),_&&
g?` ${g}`:g]})}})})]}):null}function po(e,t){if(!e||!t)return e??void 0;let{resourceVersion:n,generation:o,annotations:r,...i}=e.metadata,{"kubectl.kubernetes.i\
o/last-applied-configuration":a,...c}=r??{};return{...e,metadata:Object.keys(c).length?{...i,annotations:c}:i}}function pn({object:e}){let{story:t,moment:n,place:o,go:r}=b(),i=n.look(e),a=mo(e),c=()=>r({object:""});ce({Escape:c});let l=s(M,{children:[s(vt,{object:e,isBrief:!0}),
s(je,{object:e},e.id)]}),p=[{id:"history",name:"History",count:e.changes.length,body:l},{id:"yaml",name:"YAML",body:s(vt,{object:e})},{id:"events",name:"Events",
count:e.events.length,body:s(He,{object:e},e.id)}];return e.kind==="Pod"&&p.push({id:"logs",name:"Logs",count:e.logs.length,body:s(Fe,{object:e},e.id)}),s("asid\
e",{ref:a,class:"inspector","aria-label":"Object",tabIndex:-1,children:[s("div",{class:"title",children:[s("h2",{"aria-live":"polite",children:[s("span",{class:"\
kind",children:e.kind})," ",e.name]}),s(N,{icon:"close",label:"Close the object",onClick:c})]}),s("div",{class:"facts",children:[i?s(_o,{object:e,look:i}):s(ho,
{object:e}),i&&t.about.live&&s("div",{class:"chips",children:s(De,{about:e.kind,object:e},e.id)})]}),s(Be,{name:"About the object",tabs:p,chosen:o.tab,onChoose:f=>r(
{tab:f})})]})}function mo(e){let t=P(),n=P();return T(()=>{let o=document.activeElement;o.tagName==="BUTTON"&&(t.current.contains(o)||(n.current=o),t.current.focus())},
[e]),T(()=>()=>queueMicrotask(()=>n.current?.focus()),[]),t}function _o({object:e,look:t}){let{story:n,moment:o}=b(),[r,i]=[n.objects[t.owner],n.objects[t.node]],
a=mt().items.find(c=>[c.object,c.culprit].includes(e.id));return s(M,{children:[s("p",{class:"line",children:[s(Y,{look:t}),e.namespace&&s("span",{class:"faint",
children:["in ",e.namespace]}),i&&s("span",{children:[s("span",{class:"faint",children:"on"})," ",s(j,{object:i,isBare:!0})]}),r&&s("span",{children:[s("span",{
class:"faint",children:"owned by"})," ",s(j,{object:r})]})]}),a&&s("p",{class:"why",children:[a.text,a.advice].filter(Boolean).join(`
`)}),["Service","Ingress"].includes(e.kind)&&s(_t,{object:e}),e.kind==="Node"&&s(re,{pods:o.podsOn(e)})]})}function ho({object:e}){let{t}=b(),n=G(e.changes,t),o=e.
changes.find(r=>r.t>t);return s("p",{class:"line",children:[s(Y,{look:{tone:"idle",word:n?"Deleted":"Does not exist"}}),o&&s("span",{children:[s("span",{class:"\
faint",children:"created at"})," ",s(Q,{t:o.t})]})]})}function mn(){let{story:e,moment:t,passes:n}=b(),o=A(()=>{let i=e.changes.filter(a=>a.op!=="found"&&!a.object.routine);return new Set(i.map(a=>a.object.kind))},
[e.edition]),r=A(()=>{let i=t.objects.filter(c=>n(c,q(t.look(c))));return[...Map.groupBy(i,c=>c.kind)].sort(([c],[l])=>o.has(l)-o.has(c)||c.localeCompare(l))},[
t,n]);return s("div",{class:"scroll objects",children:[!r.length&&s("p",{class:"empty padded",children:"No object matches at this moment."}),r.map(([i,a])=>s(L,
{title:i,aside:X(a.length),children:s(H,{items:a,limit:o.has(i)?12:3,toneOf:c=>t.look(c).tone,children:c=>s(ge,{object:c,showsNamespace:!0,isBare:!0},c.id)})},i))]})}var Ke=[],ze=class{#e;#n=new Map;#t=new Map;#o=new Map;constructor(t,n){this.story=t,this.#e=t.objects.map(o=>G(o.changes,n)?.look),this.objects=t.sorted.filter(
o=>this.#e[o.id]);for(let o of this.objects){let r=this.#e[o.id];bt(this.#o,o.custom?"custom":o.kind,o),r.owner!==void 0&&bt(this.#n,r.owner,o),r.node!==void 0&&
bt(this.#t,r.node,o)}}look(t){return this.#e[t.id]}all(t){return this.#o.get(t)??Ke}owner(t){let n=this.story.objects[this.look(t)?.owner];return n&&this.look(n)?
n:void 0}owned(t){return this.#n.get(t.id)??Ke}podsOn(t){return this.#t.get(t.id)??Ke}targets(t){let n=new Map;for(let o of[t,...this.owned(t)])for(let[r,i]of this.
look(o)?.targets??Ke){let a=typeof r=="number";n.set(r,a?{object:this.story.objects[r],ready:i}:{address:r,ready:i})}return[...n.values()]}};function bt(e,t,n){
let o=e.get(t);o?o.push(n):e.set(t,[n])}function dn({namespace:e,search:t}){let n=t.toLowerCase().split(/\s+/).filter(Boolean);return(o,r="")=>{if(e&&o?.namespace&&
o.namespace!==e)return!1;if(!n.length)return!0;let i=`${o?`${o.kind}/${o.name} ${o.namespace}`:""} ${r}`.toLowerCase();return n.every(a=>i.includes(a))}}var Ve=2,Xe=2,_n=11;function gn({tiles:e}){let{moment:t,go:n,chosen:o}=b(),[r,i]=Te(),[a,c]=C(null),[l,p]=C(),f=Ne("(prefers-color-scheme: dark)"),m=go(e,i,t.story);
T(()=>(addEventListener("themechange",p),()=>removeEventListener("themechange",p)),[]);let{place:d}=b();T(()=>vo(r.current,m,e,t,o),[t,d.search,d.namespace,i,o,
l,f]);let u=({offsetX:h,offsetY:y})=>{let k=Math.floor(h/m.stepX),x=k<m.columns&&e[Math.floor(y/m.stepY)*m.columns+k];if(!x)return null;let[w,R]=[h%m.stepX,y%m.
stepY].map(V=>Math.floor((V-Ve)/m.cell));return w>=0&&w<m.side&&R>=0&&vn(x,m,t)[R*m.side+w]||x.node},_=h=>{let y={ArrowLeft:-1,ArrowRight:1,ArrowUp:-m.columns,ArrowDown:m.
columns}[h.key];if(!y)return;h.preventDefault();let k=e.findIndex(w=>w.node===o),x=e[k<0?0:k+y];x&&n({object:x.node.key})},g=a&&t.look(a);return s("canvas",{ref:r,
class:"map",style:{height:`${m.height}px`},tabIndex:0,role:"application","aria-label":`Map of ${se(e.length,"node")}. The arrow keys open one after the other.`,
title:g?`${a.kind} ${a.name}, ${q(g)}`:"",onPointerMove:h=>c(u(h)),onClick:h=>u(h)&&n({object:u(h).key}),onKeyDown:_})}function go(e,t,n){let o=Math.max(4,n.about.
most_pods),r=Math.min(Math.ceil(Math.sqrt(o)),_n),i=Math.min(Math.ceil(o/r),_n),a=e.length*o>3e3?5:10,[c,l]=[r,i].map(f=>f*a-1+2*Ve+Xe),p=Math.max(1,Math.floor(
(t+Xe)/c));return{side:r,rows:i,cell:a,stepX:c,stepY:l,columns:p,width:t,height:Math.ceil(e.length/p)*l}}function vn({pods:e},{side:t,rows:n},o){return e.length<=
t*n?e:ft(e,r=>o.look(r).tone).slice(0,t*n)}function vo(e,t,n,o,r){let i=Math.min(Math.ceil(devicePixelRatio),2);[e.width,e.height]=[t.width*i,t.height*i];let a=e.
getContext("2d");a.scale(i,i);let c=getComputedStyle(e),[l,p,...f]=["sunken","accent","mark","busy","bad","faint"].map(y=>c.getPropertyValue(`--${y}`)),m={ok:f[0],
busy:f[1],bad:f[2],idle:f[3]},[d,u,_]=[t.stepX-Xe,t.stepY-Xe,t.cell-1],g=y=>[y%t.columns*t.stepX,Math.floor(y/t.columns)*t.stepY],h=(y,k,x,w,R)=>{a.strokeStyle=
y,a.strokeRect(k+.5,x+.5,w-1,R-1)};a.fillStyle=l,n.forEach((y,k)=>a.fillRect(...g(k),d,u)),a.fillStyle=m.ok,n.forEach((y,k)=>{let[x,w]=g(k);vn(y,t,o).forEach((F,V)=>{
let v=x+Ve+V%t.side*t.cell,E=w+Ve+Math.floor(V/t.side)*t.cell,{tone:D}=o.look(F);D==="ok"?a.fillRect(v,E,_,_):D==="busy"?h(m.busy,v,E,_,_):D==="bad"?hn(a,m.bad,
v,E,_,_):h(m.idle,v,E+_/2-1,_,2),F===r&&h(p,v-2,E-2,_+4,_+4)});let{tone:R}=o.look(y.node);if(R!=="ok"&&h(m[R],x,w,d,u),R==="bad"&&hn(a,m.bad,x,w,d,u),y.node===r)
for(let F of[0,1])h(p,x-F,w-F,d+2*F,u+2*F)})}function hn(e,t,n,o,r,i){e.strokeStyle=t,e.lineWidth=1.5,e.stroke(new Path2D(`M${n} ${o}l${r} ${i}M${n+r} ${o}l${-r}\
 ${i}`)),e.lineWidth=1}var bo=12,yo={tone:"bad",word:"Powered off"};function yn(){let{moment:e,passes:t,place:n}=b(),o=n.search||n.namespace,r=l=>o?l.filter(p=>t(p)):l,i=e.all("Node").
map(l=>({node:l,pods:n.search&&t(l)?e.podsOn(l):r(e.podsOn(l))})).filter(({node:l,pods:p})=>p.length||t(l)),a=r(e.all("Pod").filter(l=>e.look(l).node===void 0)),
c=i.reduce((l,p)=>l+p.pods.length,0);return s(L,{title:"Nodes",aside:`${se(c,"pod")} on ${se(i.length,"node")}`,children:[i.length>bo?s(M,{children:[s(wo,{tiles:i}),
s(gn,{tiles:i})]}):s("div",{class:"nodes",children:i.map(l=>s(ko,{...l},l.node.id))}),a.length>0&&s("div",{class:"card unplaced",children:[s("div",{class:"row k\
ind",children:"Not on a node yet"}),s(re,{pods:a})]})]})}function ko({node:e,pods:t}){let{story:n,moment:o,t:r}=b(),i=o.look(e),a=n.spans.processes.findLast(p=>p.
name===e.name&&p.t<=r),c=a&&!Z(a,r),l=!c&&G(n.usage,r)?.nodes[e.name];return s("div",{class:`card node ${c?"bad":i.tone}`,role:"group","aria-label":`Node ${e.name}`,
children:[s("div",{class:"row",children:[s(j,{object:e,isBare:!0}),s("span",{class:"note"}),s(Y,{look:i})]}),c&&s(Y,{look:yo}),l&&s("div",{class:"usage",children:[
s(bn,{name:"CPU",text:l.cpu.toFixed(2),share:l.cpu/i.cpu}),s(bn,{name:"Memory",text:tn(l.memory),share:l.memory/i.memory})]}),s(re,{pods:t}),!t.length&&s("p",{class:"\
empty",children:"No pods"})]})}function bn({name:e,text:t,share:n}){return s("span",{class:"meter",style:{"--share":Math.min(n||0,1)},children:[e," ",t]})}function wo({
tiles:e}){let{moment:t}=b(),[n,o]=[new Map,new Map],r=(a,c)=>{a.has(c.word)?a.get(c.word).total++:a.set(c.word,{tone:c.tone,total:1})};for(let a of e){r(n,t.look(
a.node));for(let c of a.pods)r(o,t.look(c))}let i=(a,c)=>[...a].sort().map(([l,{tone:p,total:f}])=>s("span",{class:`swatch ${c} ${p}`,children:[X(f)," ",c,f===1?
"":"s"," ",l]}));return s("p",{class:"tally",children:[i(n,"node"),i(o,"pod")]})}function kn(){let{story:e,t}=b(),n=[...e.spans.faults,...e.spans.gaps].filter(o=>Z(o,t));return s("div",{class:"scroll overview",children:[n.map(o=>s("p",{class:"\
notice",children:[s($,{name:"fault"}),o.text," ",s("span",{class:"faint",children:["since ",B(o.t)]})]})),s("div",{class:"columns",children:[s("div",{children:[
s(rn,{}),s(ln,{})]}),s("div",{children:[s(yn,{}),s(xo,{})]})]})]})}function xo(){let{story:e,t}=b(),n=e.spans.processes.filter(i=>i.t<=t&&!i.node&&!i.name.includes(
"/")),o=[...new Map(n.map(i=>[i.name,i])).values()];if(!o.length)return null;let r=i=>Z(i,t)?"ok":"bad";return s(L,{title:"Processes",children:s("div",{class:"c\
hips",children:s(H,{items:o,limit:24,toneOf:r,children:i=>s("span",{class:`chip ${r(i)}`,children:[s($,{name:r(i),label:Z(i,t)?"running":void 0}),i.name,!Z(i,t)&&
s("span",{class:"word",children:i.text})]},i.name)})})})}var So=[.01,.02,.05,.1,.2,.5,1,2,5,10,15,30,60,120,300,600,1800,3600,21600,86400],wn=70,Je=14,yt=4;function xn(e,t,n){let{steps:o,faults:r,gaps:i}=e.spans,a=new Set(
o.map(u=>u.parent)),c=o.filter(u=>!a.has(u.id)),l=e.events.filter(u=>u.warning),p=e.refusals.filter(u=>!u.usual),f=e.changes.filter(u=>u.op!=="found"&&!u.object.
routine),m=u=>[u.object?.name,u.text??u.message].filter(Boolean).join(": ");return[["axis","",!0,()=>Mo(n)],["steps","Test",o.length,()=>qe(c,n,e.end)],["faults",
"Faults",r.length,()=>qe(r,n,e.end,"fault")],["gaps","Not recorded",i.length,()=>qe(i,n,e.end)],["restarts","Restarts",e.restarts.length,()=>Ye(e.restarts,n,"re\
start",m)],["refusals","Refused",p.length,()=>Ye(p,n,"bad",m)],["events","Events",!0,()=>[Ye(e.events,n,"none",m),Ye(l,n,"bad",m)]],["changes","Changes",!0,()=>Co(
f,n)],["chosen",t?.kind,!0,()=>t&&[qe(Po(t),n,e.end),$o(t,n)]]].filter(([,,u])=>u).map(([u,_,,g])=>({id:u,name:_,body:s("div",{class:`lane ${u}-lane`,children:n.
width>0&&g()},u)}))}var le=(e,{from:t,span:n,width:o})=>(e-t)/n*o;function Mo(e){let{from:t,span:n,width:o}=e,r=So.find(c=>c/n*o>=wn)??n,i=Math.max(0,-Math.floor(
Math.log10(r))),a=[];for(let c=Math.ceil(t/r);le(c*r,e)<o-wn/2;c++)a.push(s("span",{class:"tick",style:{left:`${le(c*r,e)}px`},children:B(c*r,i)}));return a}function qe(e,t,n,o){
let r=-1/0;return e.map(i=>{let a=Math.max(le(i.t,t),0),c=Math.min(le(i.until??n,t),t.width);if(c<0||a>t.width||c<r+1&&i.tone!=="bad"&&!o)return null;r=c;let l=Math.
max(c-a-1,o?Je+4:2);return s("span",{class:`bar ${i.tone}`,title:i.text,style:{left:`${a}px`,width:`${l}px`},children:[l>Je&&s($,{name:o??i.tone}),l>3*Je&&s("sp\
an",{class:"clip",children:i.text})]})})}function kt(e,{from:t,span:n,width:o},r){let i=[],a=W(e,t-1e-9);for(let c=0;c<o;c+=r){let l=W(e,t+(c+r)/o*n);l>a&&i.push(
{x:c,first:e[a],total:l-a}),a=l}return i}function Ye(e,t,n,o){return kt(e,t,n==="none"?yt:Je).map(({first:r,total:i})=>s("span",{class:"mark","data-t":r.t,title:i>
1?`${o(r)}
and ${i-1} more`:o(r),style:{left:`${le(r.t,t)}px`},children:s($,{name:n})}))}function Co(e,t){let n=kt(e,t,yt),o=Math.max(4,...n.map(r=>r.total));return n.map(
({x:r,total:i})=>s("span",{class:"column",title:se(i,"change"),style:{left:`${r}px`,"--share":Math.sqrt(i/o)}}))}function $o(e,t){return kt(e.changes,t,yt).map(
({first:n})=>s("span",{class:"notch",style:{left:`${le(n.t,t)}px`}}))}function Po(e){let t=[];for(let{t:n,look:o}of e.changes){let r=t.at(-1),i=o&&(q(o)||e.name);
r?.until===null&&r.text===i||(r?.until===null&&(r.until=n),o&&t.push({t:n,until:null,text:i,tone:o.tone}))}return t}var Eo=[.25,1,4,16],Sn=.05,ue=2;function Mn(){let{story:e,t,go:n,chosen:o,place:r}=b(),[i,a]=Te(),{from:c,span:l,isZoomed:p,zoom:f,pan:m}=Oo(Math.max(e.end,Sn),
t),d=Ao(),u=v=>{d.stop(),n({t:v>=e.end?null:Math.max(0,v)})},_=v=>u(Math.round(v*1e4)/1e4),g=v=>{let E=o?.changes??e.changes.filter(K=>!K.object.routine),D=v>0?
E[W(E,t)]:E.findLast(K=>K.t<t);D&&u(D.t)};ce({" ":d.toggle,ArrowLeft:v=>_(t-l/(v.shiftKey?10:100)),ArrowRight:v=>_(t+l/(v.shiftKey?10:100)),",":()=>g(-1),".":()=>g(
1),"+":()=>f(ue),"=":()=>f(ue),"-":()=>f(1/ue),0:()=>f(0),f:()=>e.failure&&u(e.failure.t)});let h=v=>c+(v.clientX-i.current.getBoundingClientRect().left)/a*l,y=v=>{
i.current.setPointerCapture(v.pointerId);let E=v.target.closest("[data-t]");E?u(Number(E.dataset.t)):_(h(v))},k=v=>i.current.hasPointerCapture(v.pointerId)&&_(h(
v)),x=v=>{v.preventDefault(),Math.abs(v.deltaX)>Math.abs(v.deltaY)?m(v.deltaX/a*l):f(ue**(-v.deltaY/200),h(v))},w=v=>{let E={Home:0,End:e.end}[v.key];E!==void 0&&
u(E)},R=A(()=>xn(e,o,{from:c,span:l,width:a}),[e.edition,o,c,l,a]),F=v=>({transform:`translateX(${(v-c)/l*a}px)`}),V=e.about.live&&r.t===null;return s("footer",
{"aria-label":"Timeline",children:[s("div",{class:"controls",children:[s(N,{icon:"previous",label:"Previous change",onClick:()=>g(-1)}),s(N,{icon:d.isOn?"pause":
"play",label:d.isOn?"Pause":"Play",onClick:d.toggle}),s(N,{icon:"next",label:"Next change",onClick:()=>g(1)}),s("select",{"aria-label":"Speed",value:d.speed,onChange:v=>d.
setSpeed(Number(v.target.value)),children:Eo.map(v=>s("option",{value:v,children:[v,"\xD7"]}))}),s("span",{class:"now",children:[s("b",{children:B(t)}),s("span",
{class:"faint",children:[" ","of ",B(e.end)," \xB7 ",new Date((e.about.began+t)*1e3).toISOString().slice(11,19)," UTC"]})]}),e.failure&&s("button",{class:"butto\
n","aria-label":"Go to the failure",onClick:()=>u(e.failure.t),children:[s($,{name:"bad"})," ",s("span",{class:"wide",children:"Failure"})]}),e.about.live&&s("b\
utton",{class:"button","aria-pressed":V,onClick:()=>u(e.end),children:V?"Live":"To now"}),s(N,{icon:"minus",label:"Zoom out",disabled:!p,onClick:()=>f(1/ue)}),s(
N,{icon:"plus",label:"Zoom in",onClick:()=>f(ue)}),s(N,{icon:"fit",label:"Show the whole run",disabled:!p,onClick:()=>f(0)})]}),s("div",{class:"lanes",children:[
s("div",{class:"names","aria-hidden":"true",children:R.map(v=>s("div",{class:"clip",title:v.name,children:v.name},v.id))}),s("div",{ref:i,class:"track",tabIndex:0,
role:"slider","aria-label":"Time","aria-valuemin":0,"aria-valuemax":e.end,"aria-valuenow":t,"aria-valuetext":B(t),onPointerDown:y,onPointerMove:k,onWheel:x,onKeyDown:w,
children:[R.map(v=>v.body),e.failure&&s("div",{class:"failed",style:F(e.failure.t)}),s("div",{class:"cursor",style:F(t)})]})]})]})}function Oo(e,t){let[n,o]=C(null),
{from:r,span:i}=n??{from:0,span:e},a=(c,l)=>o(l>=e?null:{from:Math.max(0,Math.min(c,e-l)),span:l});return z(()=>{(t<r||t>r+i)&&a(t-i/2,i)},[t]),{from:r,span:i,isZoomed:n!==
null,pan:c=>a(r+c,i),zoom(c,l=t){let p=Math.max(i/c,Sn);a(l-(l-r)/i*p,p)}}}function Ao(){let{story:e,t,go:n}=b(),[o,r]=C(!1),[i,a]=C(1),c=P();return c.current={
t,isOn:o},z(()=>{if(!o)return;let p=performance.now(),f=requestAnimationFrame(function m(){if(!c.current.isOn)return;let d=performance.now(),u=Math.round(c.current.
t*1e3+(d-p)*i)/1e3;p=d,n({t:u<e.end?u:null}),u<e.end?f=requestAnimationFrame(m):r(!1)});return()=>cancelAnimationFrame(f)},[o,i]),{isOn:o,speed:i,setSpeed:a,toggle:()=>{
let p=t>=e.end||t===e.failure?.t;!o&&p&&n({t:0}),r(!o)},stop:()=>r(!1)}}function Cn({story:e,server:t}){let[n,o]=Zt(e),[,r]=C();z(()=>{t&&(t.onNews=()=>r({}))},[t]);let i=Ne("(width < 900px)"),a=Math.max(0,Math.min(n.t??e.end,e.end)),
c=A(()=>new ze(e,a),[W(e.changes,a),e.objects.length]),l=A(()=>dn(n),[n.namespace,n.search]),p=e.byKey.get(n.object),f=[...i?[{id:"cause",name:e.failure?"Cause":
"Waiting",body:s(pt,{})}]:[],{id:"overview",name:"Overview",body:s(kn,{})},{id:"objects",name:"Objects",body:s(mn,{})},{id:"changes",name:"Changes",body:s(je,{})},
{id:"events",name:"Events",body:s(He,{})},{id:"logs",name:"Logs",body:s(Fe,{})}];return s(ct.Provider,{value:{story:e,server:t,moment:c,t:a,place:n,go:o,passes:l,
chosen:p},children:[s(on,{}),s("div",{class:p?"panes inspecting":"panes",children:[!i&&s("aside",{class:"side","aria-label":"What happened",children:s(pt,{})}),
s("main",{children:s(Be,{name:"Views",tabs:f,chosen:n.view,onChoose:m=>o({view:m})})}),p&&s(pn,{object:p})]}),s(Mn,{})]})}var $n="argosy-token",Ge=class{trouble="";onNews=()=>{};#e;#n;#t=0;constructor(t){this.#e=t;let n=new URLSearchParams(location.hash.slice(1)).get("token");n&&(localStorage.
setItem($n,n),history.replaceState(null,"",location.pathname)),this.#n=localStorage.getItem($n),addEventListener("hashchange",()=>location.hash.startsWith("#tok\
en=")&&location.reload())}async connect(){await this.#s(),this.#e.about.live&&this.#o()}act(t,n,o){return this.#r(o?"run":"command",{method:"POST",body:JSON.stringify(
{action:t,values:n})})}async#o(){for(;!this.trouble;){try{await this.#s()}catch(t){this.trouble=t.message}this.onNews()}}async#s(){let{parts:t,next:n,anew:o,actions:r,
trouble:i}=await this.#r(`story?from=${this.#t}`);if(o)throw location.reload(),new Error("The oldest part of the run made room for more. Loading again\u2026");for(let a of t)
this.#e.add(a);this.#t=n,this.actions=r,this.trouble=i}async#r(t,n){let o={Authorization:`Bearer ${this.#n}`,"Content-Type":"application/json"},r=await fetch(t,
{...n,headers:o}).catch(()=>{throw new Error("argosy ui has ended. Start it again and open the address that it prints.")});if(!r.ok)throw new Error(await r.text());
return r.json()}};async function No(e){let t=new Ee,n=document.getElementById("story"),o=n?null:new Ge(t);try{n?t.add(await Pe(n.textContent)):await o.connect()}catch(r){e.firstElementChild.
textContent=r.message;return}document.title=`${t.about.title} \xB7 Argosy`,e.replaceChildren(),It(s(Cn,{story:t,server:o}),e)}No(document.getElementById("page"));})();
